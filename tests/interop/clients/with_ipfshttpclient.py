"""ipfshttpclient against an RPC of Kubo. Arguments: its multiaddress, that of another daemon, and a folder for files."""

import io
import os
import sys
import threading
import warnings

import ipfshttpclient
from use import use

api, other, folder = sys.argv[1:]
# It warns when Kubo's version is not one that it was made for, and works nevertheless.
warnings.simplefilter("ignore")
os.chdir(folder)
ipfs = ipfshttpclient.connect(api, session=True)
large = b"large" * 600_000
lost = "bafkreigaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa"


def write(path, content):
    os.makedirs(os.path.dirname(path) or ".", exist_ok=True)
    with open(path, "wb") as file:
        file.write(content)


def pins(**options):
    return ipfs.pin.ls(**options)["Keys"]


write("site/index.html", b"<p>")
write("site/deep/large", large)
write("site/deep/.hidden", b"hidden")
write("alone é +%.txt", b"alone")

# Adding
use("add a file", lambda: ipfs.add("alone é +%.txt"))
use("add an open file", lambda: ipfs.add(io.BytesIO(b"open")))
use("add several files", lambda: ipfs.add("alone é +%.txt", "site/index.html"))
use("add a folder", lambda: ipfs.add("site"))
use("add a folder with all below", lambda: ipfs.add("site", recursive=True))
use("add a folder by pattern", lambda: ipfs.add("site", recursive=True, pattern="**/*.html"))
for options in [
    {"trickle": True}, {"only_hash": True}, {"wrap_with_directory": True}, {"chunker": "size-100000"}, {"pin": False},
    {"raw_leaves": True}, {"cid_version": 1}, {"nocopy": True}, {"chunker": "nothing"}, {"opts": {"inline": "true"}},
]:
    use(f"add with {options}", lambda: ipfs.add("site/deep/large", **options))
use("add_bytes", lambda: ipfs.add_bytes(b"bytes"))
use("add_str", lambda: ipfs.add_str("text"))
use("add_json", lambda: ipfs.add_json({"b": [1, None], "a": "é"}))
use("get_json", lambda: ipfs.get_json(ipfs.add_json({"a": 1})))

# Reading
site = ipfs.add("site", recursive=True)[-1]["Hash"]
alone = ipfs.add_str("alone")
use("cat", lambda: ipfs.cat(alone))
use("cat a path", lambda: ipfs.cat(f"{site}/deep/large") == large)
use("cat a part", lambda: ipfs.cat(f"{site}/deep/large", offset=5, length=5))
use("cat as a stream", lambda: sum(len(piece) for piece in ipfs.cat(f"{site}/deep/large", stream=True)))
use("cat a folder", lambda: ipfs.cat(site))
use("cat what nobody has", lambda: ipfs.cat(lost, opts={"timeout": "300ms"}))
use("get", lambda: ipfs.get(site, target="got"))
use("files that came", lambda: sorted(os.listdir(f"got/{site}/deep")))
use("ls", lambda: ipfs.ls(site))
use("ls a missing path", lambda: ipfs.ls(f"{site}/nothing"))
use("resolve", lambda: ipfs.resolve(f"/ipfs/{site}/deep"))

# Pins
for cid in pins(type="recursive"):
    ipfs.pin.rm(cid)
use("pin.ls of nothing", lambda: pins(type="recursive"))
use("pin.add", lambda: ipfs.pin.add(alone))
use("pin.add of several", lambda: ipfs.pin.add(alone, site))
use("pin.add direct", lambda: ipfs.pin.add(f"/ipfs/{site}/deep/.hidden", recursive=False))
use("pin.ls", lambda: pins(type="recursive"))
use("pin.ls direct", lambda: pins(type="direct"))
use("pin.ls of a path", lambda: ipfs.pin.ls(f"/ipfs/{site}"))
use("pin.ls of no pin", lambda: ipfs.pin.ls(lost))
use("pin.rm", lambda: ipfs.pin.rm(alone))
use("pin.update", lambda: ipfs.pin.update(f"/ipfs/{site}", f"/ipfs/{alone}"))
use("pin.update and keep", lambda: ipfs.pin.update(alone, site, unpin=False))
use("pin.verify", lambda: all(item["Ok"] for item in ipfs.pin.verify(alone, verbose=True)))
use("pin.rm of several", lambda: ipfs.pin.rm(alone, site))
use("pin.rm of no pin", lambda: ipfs.pin.rm(alone))

# Blocks and objects
use("block.put", lambda: ipfs.block.put(io.BytesIO(b"block")))
use("block.put, pinned", lambda: ipfs.block.put(io.BytesIO(b"pinned block"), opts={"pin": "true"}))
block = ipfs.block.put(io.BytesIO(b"block"))["Key"]
use("block.get", lambda: ipfs.block.get(block))
use("block.stat", lambda: ipfs.block.stat(block))
use("dag.put", lambda: ipfs.dag.put(io.BytesIO(b'{"a": [1, 2]}')))
use("dag.put, pinned", lambda: ipfs.dag.put(io.BytesIO(b'{"a": 1}'), opts={"pin": "true", "store-codec": "dag-json"}))
use("dag.get", lambda: ipfs.dag.get(ipfs.dag.put(io.BytesIO(b'{"a": [1, 2]}'))["Cid"]["/"]))
use("dag.resolve", lambda: ipfs.dag.resolve(f"{site}/deep"))
car = ipfs.dag.export(site)
use("dag.export", lambda: len(car))
use("dag.imprt", lambda: ipfs.dag.imprt(io.BytesIO(car)))
use("pins of all these", lambda: pins(type="recursive"))
use("object.new", lambda: ipfs.object.new())
use("object.links", lambda: ipfs.object.links(site))

# Files
use("files.mkdir", lambda: ipfs.files.mkdir("/a/b", parents=True))
use("files.write", lambda: ipfs.files.write("/a/b/c d", io.BytesIO(b"text"), create=True))
use("files.read", lambda: ipfs.files.read("/a/b/c d", offset=1, count=2))
use("files.cp", lambda: ipfs.files.cp(f"/ipfs/{site}", "/site"))
use("files.mv", lambda: ipfs.files.mv("/site/index.html", "/index.html"))
use("files.ls", lambda: ipfs.files.ls("/", opts={"long": True}))
use("files.stat", lambda: ipfs.files.stat("/site"))
use("files.stat of nothing", lambda: ipfs.files.stat("/nothing"))
use("files.rm", lambda: ipfs.files.rm("/site", recursive=True))

# The daemon and its peers
peer = other.split("/")[-1]
use("version", lambda: ipfs.version()["Version"])
use("id", lambda: sorted(ipfs.id()))
use("swarm.peers", lambda: sorted(ipfs.swarm.peers()))
use("swarm.addrs", lambda: list(ipfs.swarm.addrs()))
use("ping", lambda: [pong["Success"] for pong in ipfs.ping(peer, count=1)])
use("bitswap.wantlist", lambda: list(ipfs.bitswap.wantlist()))
use("bitswap.stat", lambda: sorted(ipfs.bitswap.stat()))
use("repo.stat", lambda: sorted(ipfs.repo.stat()))
use("bootstrap.list", lambda: ipfs.bootstrap.list())
use("config.get", lambda: sorted(ipfs.config.get()))
use("config.set", lambda: ipfs.config.set("Datastore.GCPeriod", "2h"))
use("key.gen", lambda: ipfs.key.gen("mine", "rsa")["Name"])
use("key.rename", lambda: ipfs.key.rename("mine", "yours")["Now"])
use("name.publish", lambda: ipfs.name.publish(f"/ipfs/{site}", key="yours", allow_offline=True)["Value"])
use("name.resolve", lambda: ipfs.name.resolve(ipfs.key.list()["Keys"][-1]["Id"]))
use("key.rm", lambda: [key["Name"] for key in ipfs.key.rm("yours")["Keys"]])

# Several at once, and without a session
def add_many():
    client, found = ipfshttpclient.Client(api), []
    threads = [threading.Thread(target=lambda n=n: found.append(client.add_str(f"{n}"))) for n in range(10)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    return len(set(found))


use("ten requests at once", add_many)
garbage = ipfs.block.put(io.BytesIO(b"garbage"), opts={"cid-codec": "raw"})["Key"]
use("repo.gc", lambda: garbage in [removed["Key"]["/"] for removed in ipfs.repo.gc()])
ipfs.close()
