// Loads a site in Chromium through @helia/verified-fetch, from one peer alone. The tests in `public_network/browser.rs` run it.
// Arguments: the peer's URL, the site's CID, "websocket" or "https", and the certificate that has issued the peer's.
// It prints the title that the page shows, and the SHA-256 of its file `large`.

import { createHash, X509Certificate } from "node:crypto";
import { chromium } from "@playwright/test";
import { heliaScript } from "./helia-script.js";

const [router = "", cid = "", way = "", issuer = ""] = process.argv.slice(2);

const key = new X509Certificate(issuer).publicKey.export({ type: "spki", format: "der" });
const browser = await chromium.launch({
  executablePath: process.env.CHROMIUM ?? "/usr/bin/chromium",
  args: [
    `--ignore-certificate-errors-spki-list=${createHash("sha256").update(key).digest("base64")}`,
    // Chromium takes the addresses of the closed network for local ones, which a page may use only with the user's consent.
    `--ip-address-space-overrides=[${process.env.PEER_IP}]:443=public`,
    // Without a route out, Chromium asks DNS for no IPv6 address.
    `--host-resolver-rules=MAP ${new URL(router).hostname} [${process.env.PEER_IP}]`,
  ],
});
try {
  const page = await browser.newPage();
  page.on("console", (message) => console.error(message.text()));
  const app = "https://app.example/";
  await page.route(app, (route) => route.fulfill({ contentType: "text/html", body: "<iframe></iframe>" }));
  if (way === "websocket") {
    await page.route(`${router}/ipfs/**`, (route) => route.abort());
  } else {
    await page.routeWebSocket(/./, (socket) => socket.close());
  }
  await page.goto(app);
  await page.addScriptTag({ content: await heliaScript() });
  const hash = await page.evaluate(
    async ([router, cid]) => {
      const helia = /** @type {typeof import("@helia/verified-fetch")} */ (Reflect.get(window, "helia"));
      const fetch = await helia.createVerifiedFetch({ routers: [String(router)], gateways: [] });
      const get = async (/** @type {string} */ path) => {
        const response = await fetch(`ipfs://${cid}/${path}`, { signal: AbortSignal.timeout(60_000) });
        if (!response.ok) throw new Error(`${path}: ${response.status} ${await response.text()}`);
        return response;
      };
      document.querySelector("iframe")?.setAttribute("srcdoc", await (await get("")).text());
      const digest = await crypto.subtle.digest("SHA-256", await (await get("large")).arrayBuffer());
      return Array.from(new Uint8Array(digest), (byte) => byte.toString(16).padStart(2, "0")).join("");
    },
    [router, cid],
  );
  console.log(await page.frameLocator("iframe").getByRole("heading").textContent(), hash);
} finally {
  await browser.close();
}
