// Uses kubo-rpc-client from pages in Chromium. Arguments: the URL of the RPC API, and the origin that CORS allows.

import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { create } from "kubo-rpc-client";
import { chromium } from "playwright-core";

const [api = "", allowed = ""] = process.argv.slice(2);

/**
 * Runs in the page.
 * @param {{ api: string, folder: string }} target
 */
async function useClient({ api, folder }) {
  const ipfs = /** @type {typeof import("kubo-rpc-client")} */ (Reflect.get(window, "KuboRpcClient")).create(api);
  const sha256 = async (/** @type {AsyncIterable<Uint8Array>} */ source) => {
    const chunks = [];
    for await (const chunk of source) chunks.push(chunk.slice());
    const digest = await crypto.subtle.digest("SHA-256", await new Blob(chunks).arrayBuffer());
    return btoa(String.fromCharCode(...new Uint8Array(digest)));
  };
  await ipfs.files.mkdir(folder);
  const { cid } = await ipfs.add(new Blob(["several blocks ".repeat(50_000)]), { pin: false });
  const lines = [`add ${cid}`, `cat ${await sha256(ipfs.cat(cid))}`, `pin.add ${await ipfs.pin.add(cid)}`];
  for await (const pin of ipfs.pin.ls({ paths: cid })) lines.push(`pin.ls ${pin.cid} ${pin.type}`);
  await ipfs.files.cp(`/ipfs/${cid}`, `${folder}/copied`);
  await ipfs.files.write(`${folder}/draft`, "written", { create: true });
  await ipfs.files.mv(`${folder}/draft`, `${folder}/final`);
  for await (const file of ipfs.files.ls(folder)) lines.push(`files.ls ${file.name} ${file.cid} ${file.size}`);
  lines.push(`files.read ${await sha256(ipfs.files.read(`${folder}/final`))}`, `pin.rm ${await ipfs.pin.rm(cid)}`);
  // The page sees the message only if errors have CORS headers too.
  lines.push(`files.stat ${await ipfs.files.stat("/missing").catch(String)}`);
  return lines.join("\n");
}

// A real server, because Playwright answers CORS preflight requests itself when it intercepts requests.
const { port } = new URL(allowed);
const server = createServer((_, response) => response.end("<!doctype html>"));
await once(server.listen(Number(port), "127.0.0.1").unref(), "listening");

const browser = await chromium.launch({ executablePath: process.env.CHROMIUM ?? "/usr/bin/chromium" });
try {
  const page = await browser.newPage();
  page.on("console", (message) => console.error(message.text()));
  const useFrom = async (/** @type {string} */ origin, /** @type {string} */ folder) => {
    await page.goto(origin);
    await page.addScriptTag({ path: `${import.meta.dirname}/node_modules/kubo-rpc-client/dist/index.min.js` });
    return page.evaluate(useClient, { api, folder });
  };
  console.log(await useFrom(allowed, "/allowed"));
  await assert.rejects(useFrom(`http://unlisted.localhost:${port}`, "/unlisted"), /Failed to fetch/);
  // The browser only hides the response. It is the server that must not carry out the call.
  await assert.rejects(create(api).files.stat("/unlisted"), /does not exist/);
} finally {
  await browser.close();
}
