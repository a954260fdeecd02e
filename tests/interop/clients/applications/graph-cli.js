// Uploads a subgraph with `graph build --ipfs`, and reads it back. Argument: the URL of the RPC API.

import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import { cpSync, symlinkSync } from "node:fs";
import { buffer } from "node:stream/consumers";
import { create } from "kubo-rpc-client";

const [api = ""] = process.argv.slice(2);

cpSync(`${import.meta.dirname}/subgraph`, ".", { recursive: true });
symlinkSync(`${import.meta.dirname}/node_modules`, "node_modules");
const build = spawnSync("node_modules/.bin/graph", ["build", "--ipfs", api], {
  encoding: "utf8",
  env: { ...process.env, GRAPH_SKIP_NEW_VERSION_CHECK: "true" },
});
const output = build.stdout + build.stderr;
assert.equal(build.status, 0, output);
const cids = new Set(output.match(/Qm\w{44}/g));
assert.equal(cids.size, 4, `expected the schema, the ABI, the mapping and the manifest:\n${output}`);

const ipfs = create(api);
for (const cid of cids) {
  const content = await buffer(ipfs.cat(cid));
  console.log(cid, createHash("sha256").update(content).digest("hex"));
  for await (const pin of ipfs.pin.ls({ paths: cid })) console.log(cid, pin.type);
}
