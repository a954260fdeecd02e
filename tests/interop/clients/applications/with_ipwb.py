"""Indexes a WARC file with ipwb, and replays it. Argument: the URL of the RPC API."""

import subprocess
import sys
from hashlib import sha256
from pathlib import Path
from urllib.parse import urlsplit

from urllib3 import Retry, request

PAGES = [
    ("http://site.example/", "text/html", b"<p>archived</p>"),
    ("http://site.example/large", "application/octet-stream", bytes(range(251)) * 3000),
]


def warc_record(url: str, content_type: str, body: bytes) -> bytes:
    response = f"HTTP/1.1 200 OK\r\nContent-Type: {content_type}\r\n\r\n".encode() + body
    header = (
        f"WARC/1.0\r\nWARC-Type: response\r\nWARC-Target-URI: {url}\r\nWARC-Date: 2020-01-01T00:00:00Z\r\n"
        f"Content-Type: application/http; msgtype=response\r\nContent-Length: {len(response)}\r\n\r\n"
    )
    return header.encode() + response + b"\r\n\r\n"


ipwb = [sys.executable, "-m", "ipwb", "--daemon", f"/ip4/127.0.0.1/tcp/{urlsplit(sys.argv[1]).port}/http"]
Path("site.warc").write_bytes(b"".join(warc_record(*page) for page in PAGES))
index = Path("site.cdxj").absolute()
subprocess.run([*ipwb, "index", "--outfile", index, "site.warc"], check=True, stdout=sys.stderr)
# The metadata, in lines that begin with "!", has the current time.
print(*(line for line in index.read_text().splitlines() if not line.startswith("!")), sep="\n")

# ipwb keeps its own settings in Kubo's configuration file, and does not replay without one.
Path("config").write_text("{}")
with subprocess.Popen([*ipwb, "replay", index], env={"IPFS_PATH": "."}, stdout=sys.stderr) as server:
    try:
        until_started = Retry(total=None, connect=300, read=0, backoff_factor=0.2, backoff_max=0.2)
        for url, _, body in PAGES:
            replayed = request(
                "GET", f"http://localhost:2016/memento/20200101000000/{url}", retries=until_started, timeout=30
            )
            assert body in replayed.data, replayed.data[:1000]
            print(url, replayed.status, replayed.headers["Content-Type"], sha256(replayed.data).hexdigest())
    finally:
        server.kill()
