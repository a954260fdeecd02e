// Prints what Helia reads under an /ipns/ address in Chromium. The tests in `public_network/publishing.rs` run it.
// Arguments: the URL of a stranger's router and gateway, and the address. Helia verifies the record and the blocks itself.

import { chromium } from "@playwright/test";
import { heliaScript } from "./helia-script.js";

const [router = "", address = ""] = process.argv.slice(2);

const browser = await chromium.launch({ executablePath: process.env.CHROMIUM ?? "/usr/bin/chromium" });
try {
  const page = await browser.newPage();
  await page.goto(`${router}/version`);
  await page.addScriptTag({ content: await heliaScript() });
  const text = await page.evaluate(
    async ([router = "", address = ""]) => {
      const helia = /** @type {typeof import("@helia/verified-fetch")} */ (Reflect.get(window, "helia"));
      const fetch = await helia.createVerifiedFetch({
        routers: [router],
        gateways: [router],
        allowInsecure: true,
        allowLocal: true,
      });
      return (await fetch(address, { signal: AbortSignal.timeout(60_000), session: false })).text();
    },
    [router, address],
  );
  console.log(text);
} finally {
  await browser.close();
}
