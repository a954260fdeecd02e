"""aioipfs against an RPC of Kubo. Arguments: its multiaddress, that of another daemon, and a folder for files."""

import asyncio
import os
import sys

import aioipfs
from use import use_async as use

api, other, folder = sys.argv[1:]
os.chdir(folder)
large = b"large" * 600_000
lost = "bafkreigaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa"


def write(path, content):
    os.makedirs(os.path.dirname(path) or ".", exist_ok=True)
    with open(path, "wb") as file:
        file.write(content)
    return path


async def collect(source):
    return [item async for item in source]


async def of(awaited, look):
    """Awaits a result and returns the part that `look` selects, which is the same in every run."""
    return look(await awaited)


async def adding(ipfs):
    write("site/index.html", b"<p>")
    write("site/deep/large", large)
    write("site/deep/.hidden", b"hidden")
    write("alone é +%.txt", b"alone")
    await use("add a file", collect(ipfs.add("alone é +%.txt")))
    await use("add a folder", collect(ipfs.add("site", recursive=True)))
    await use("add a folder with hidden files", collect(ipfs.add("site", recursive=True, hidden=True)))
    await use("add several", collect(ipfs.add("site", "alone é +%.txt", recursive=True)))
    for options in [
        {"trickle": True}, {"only_hash": True}, {"wrap_with_directory": True}, {"chunker": "size-100000"}, {"pin": False},
        {"raw_leaves": True}, {"cid_version": 1}, {"hash": "blake2b-256"}, {"to_files": "/"}, {"inline": True},
        {"chunker": "nothing"}, {"quiet": True}, {"silent": True},
    ]:
        await use(f"add with {options}", collect(ipfs.add("site/deep/large", **options)))
    await use("add_bytes", ipfs.add_bytes(b"bytes"))
    await use("add_str", ipfs.add_str("text", name="named"))
    await use("add_str inline", ipfs.add_str("text", inline=True, cid_version=1))
    await use("add_json", ipfs.add_json({"a": [1, None]}))


async def reading(ipfs, site, alone):
    await use("cat", ipfs.cat(alone))
    await use("cat a path", of(ipfs.cat(f"{site}/deep/large"), lambda content: content == large))
    await use("cat a part", ipfs.cat(f"{site}/deep/large", offset=5, length=5))
    await use("cat a folder", ipfs.cat(site))
    await use("cat what nobody has", asyncio.wait_for(ipfs.cat(lost), 0.3))
    await use("get", ipfs.get(site, dstdir="got"))
    await use("files that came", of(ipfs.cat(alone), lambda _: sorted(os.listdir(f"got/{site}/deep"))))
    await use("ls", ipfs.ls(site))
    await use("ls streamed", collect(ipfs.core.ls_streamed(site)))
    await use("ls a missing path", ipfs.ls(f"{site}/nothing"))
    await use("refs", ipfs.refs.refs(site, recursive=True))
    await use("resolve", ipfs.core.resolve(f"/ipfs/{site}/deep"))


async def pinning(ipfs, site, alone):
    for cid in (await ipfs.pin.ls(pintype="recursive")).get("Keys", {}):
        await ipfs.pin.rm(cid)
    await use("pin.add", collect(ipfs.pin.add(alone, progress=False)))
    await use("pin.add with progress", of(collect(ipfs.pin.add(site, name="site")), lambda lines: lines[-1]["Pins"]))
    await use("pin.add direct", collect(ipfs.pin.add(f"/ipfs/{site}/index.html", recursive=False, progress=False)))
    await use("pin.add of no CID", collect(ipfs.pin.add("nothing")))
    await use("pin.ls", ipfs.pin.ls(pintype="recursive"))
    await use("pin.ls quiet", ipfs.pin.ls(pintype="recursive", quiet=True))
    await use("pin.ls with names", ipfs.pin.ls(pintype="recursive", names=True))
    await use("pin.ls of a path", ipfs.pin.ls(f"/ipfs/{site}"))
    await use("pin.ls of no pin", ipfs.pin.ls(lost))
    await use("pin.rm", ipfs.pin.rm(alone))
    await use("pin.rm of no pin", ipfs.pin.rm(alone))
    await use("pin.update", ipfs.pin.update(site, alone))
    await use("pin.update and keep", ipfs.pin.update(alone, site, unpin=False))
    await use("pin.verify", of(ipfs.pin.verify(), bool))
    await use("pins at the end", ipfs.pin.ls(pintype="recursive"))


async def storing(ipfs, site):
    file = write("block", b"block")
    await use("block.put", ipfs.block.put(file))
    await use("block.put, pinned", ipfs.block.put(write("pinned", b"pinned block"), pin=True))
    block = (await ipfs.block.put(file))["Key"]
    await use("block.get", ipfs.block.get(block))
    await use("block.stat", ipfs.block.stat(block))
    await use("block.rm", ipfs.block.rm(block))
    node = write("node", b'{"a": [1, 2]}')
    await use("dag.put", ipfs.dag.put(node))
    await use("dag.put, pinned", ipfs.dag.put(node, pin=True, store_codec="dag-json"))
    await use("dag.get", ipfs.dag.get((await ipfs.dag.put(node))["Cid"]["/"]))
    await use("dag.resolve", ipfs.dag.resolve(f"{site}/deep"))
    await use("dag.stat", collect(ipfs.dag.stat(site, progress=False)))
    car = await ipfs.dag.car_export(site)
    await use("dag.car_import", ipfs.dag.car_import(write("site.car", car)))
    await use("pins of all these", ipfs.pin.ls(pintype="recursive"))
    await use("files.mkdir", ipfs.files.mkdir("/a/b", parents=True))
    await use("files.write", ipfs.files.write("/a/b/c d", b"text", create=True))
    await use("files.read", ipfs.files.read("/a/b/c d", offset=1, count=2))
    await use("files.cp", ipfs.files.cp(f"/ipfs/{site}", "/site"))
    await use("files.mv", ipfs.files.mv("/site/index.html", "/index.html"))
    await use("files.ls", ipfs.files.ls("/", long=True))
    await use("files.stat of nothing", ipfs.files.stat("/nothing"))
    await use("files.rm", ipfs.files.rm("/site", recursive=True))


async def talking(ipfs, site):
    peer = other.split("/")[-1]
    await use("version", of(ipfs.version(), lambda version: version["Version"]))
    await use("id", of(ipfs.id(), sorted))
    await use("swarm.connect", of(ipfs.swarm.connect(other), lambda answer: len(answer["Strings"])))
    # Kubo has the key "Streams" only while a stream to the peer happens to be open.
    await use("swarm.peers", of(ipfs.swarm.peers(), lambda answer: sorted(set(answer["Peers"][0]) - {"Streams"})))
    await use("ping", of(collect(ipfs.ping(peer, count=1)), lambda pongs: [pong["Success"] for pong in pongs]))
    await use("bitswap.stat", of(ipfs.bitswap.stat(), sorted))
    await use("bitswap.wantlist", of(ipfs.bitswap.wantlist(), sorted))
    await use("stats.bw", of(ipfs.stats.bw(), sorted))
    await use("repo.stat", of(ipfs.repo.stat(), sorted))
    await use("repo.version", ipfs.repo.version())
    await use("config", ipfs.config.config("Datastore.StorageMax"))
    await use("commands", of(ipfs.commands(), sorted))
    await use("cid.base32", ipfs.cid.base32(site))
    await use("key.gen", of(ipfs.key.gen("mine", type="rsa"), lambda key: key["Name"]))
    await use("name.publish", of(ipfs.name.publish(f"/ipfs/{site}", key="mine", allow_offline=True), lambda name: name["Value"]))
    await use("key.rm", of(ipfs.key.rm("mine"), lambda keys: [key["Name"] for key in keys["Keys"]]))
    await use("ten requests at once", of(
        asyncio.gather(*(ipfs.add_str(f"{n}") for n in range(10))), lambda added: len({entry["Hash"] for entry in added})))
    garbage = (await ipfs.block.put(write("garbage", b"garbage"), pin=False))["Key"]
    await use("repo.gc", of(collect(ipfs.repo.gc()), lambda lines: garbage in [line["Key"]["/"] for line in lines]))


async def main():
    async with aioipfs.AsyncIPFS(maddr=api) as ipfs:
        await adding(ipfs)
        site = [entry async for entry in ipfs.add("site", recursive=True)][-1]["Hash"]
        alone = (await ipfs.add_str("alone"))["Hash"]
        await reading(ipfs, site, alone)
        await pinning(ipfs, site, alone)
        await storing(ipfs, site)
        await talking(ipfs, site)


asyncio.run(main())
