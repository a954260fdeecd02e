// Makes the RPC calls of IPFS Companion 3.4.0. Arguments: the URL of the RPC API, and "firefox" or "chromium".

import { create } from "kubo-rpc-client";

const [api = "", browser] = process.argv.slice(2);

// Only Firefox lets the extension replace its origin by that of the API.
const origin = browser === "firefox" ? api : "chrome-extension://nibjojkomfdiaoajekhjakgkdhaomnch";
const headers = { Origin: origin, "User-Agent": "Mozilla/5.0" };
const ipfs = create({ url: api, headers });

console.log("peers", (await ipfs.swarm.peers({ timeout: 2500 })).length);
const { version, commit } = await ipfs.version();
console.log("version", typeof (await ipfs.id()).agentVersion, typeof version, typeof commit);

const folder = "/ipfs-companion-imports/today/";
await ipfs.files.mkdir(folder, { parents: true });
const files = [{ path: "a note.txt", content: "imported" }];
for await (const { path, cid } of ipfs.addAll(files, { wrapWithDirectory: true, pin: false, progress() {} })) {
  console.log("add", path, `${cid}`);
  if (path) await ipfs.files.cp(`/ipfs/${cid}`, folder + path);
}
const { cid } = await ipfs.files.stat(folder, { hash: true });
console.log("import", `${cid}`);

const quickly = { recursive: true, dhtt: "5s", dhtrc: 1 };
console.log("copy CID", await ipfs.resolve(`/ipfs/${cid}/a note.txt`, quickly));

const locally = { offline: true, timeout: 5000 };
console.log("cached", JSON.stringify(await ipfs.dag.get(cid, locally)));
for await (const { ref, err } of ipfs.refs(cid, { recursive: true })) console.log("precache", ref, err);

const dnslink = `${api}/api/v0/resolve?arg=/ipns/site.example&recursive=false`;
console.log("no DNSLink", (await fetch(dnslink, { method: "POST", headers })).status);
