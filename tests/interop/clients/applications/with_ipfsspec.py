"""Reads a folder with ipfsspec, through the gateway in IPFS_GATEWAY. Argument: the URL of the RPC API."""

import json
import sys
from pathlib import Path

import fsspec  # type: ignore[import-untyped]
import requests

FILES = {"empty": b"", "table.csv": b"a,b\n1,2\n", "nested/large": bytes(range(251)) * 3000}

ipfs = fsspec.filesystem("ipfs")
for version in (0, 1):
    added = requests.post(
        f"{sys.argv[1]}/api/v0/add?wrap-with-directory=true&cid-version={version}",
        files=[("file", entry) for entry in FILES.items()],
        timeout=30,
    )
    added.raise_for_status()
    root = json.loads(added.text.splitlines()[-1])["Hash"]
    print("ls", ipfs.ls(root))
    print("find", ipfs.find(root, detail=True))
    print("glob", ipfs.glob(f"{root}/*.csv"))
    assert not ipfs.exists(f"{root}/missing")
    for name, content in FILES.items():
        with fsspec.open(f"ipfs://{root}/{name}") as file:
            assert file.read() == content, name
        ipfs.get_file(f"{root}/{name}", "copy")
        assert Path("copy").read_bytes() == content, name
