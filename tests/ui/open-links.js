// Opens in Chromium every link that commands have printed or the console shows. `public_network/hosting_guide.rs` runs it.
// Arguments: the certificate that has issued the peers', the console's URL, and the printed links.
// It signs in with CLUSTER_CREDENTIALS as the operator, and with CLUSTER_TOKEN as a tenant.
// It prints each URL that has opened, and fails if one has not.

import { createHash, X509Certificate } from "node:crypto";
import { statSync } from "node:fs";
import { chromium, expect } from "@playwright/test";
import { button, choose, copyable, file, link, signIn, upload, uploads } from "./fixtures.js";

/** @import { Download, Page } from "@playwright/test" */

const [issuer = "", consoleUrl = "", ...printed] = process.argv.slice(2);
const { CLUSTER_CREDENTIALS = "", CLUSTER_TOKEN = "" } = process.env;
const PATIENCE = { timeout: 30_000 };
/** An API has nothing at its root, so each gets a request that needs the token. */
const PROBES = /** @type {const} */ ([
  ["API endpoint", "GET", "/session"],
  ["Pinning Service endpoint", "GET", "/pins"],
  ["IPFS proxy endpoint", "POST", "/api/v0/pin/ls"],
]);

const key = new X509Certificate(issuer).publicKey.export({ type: "spki", format: "der" });
const browser = await chromium.launch({
  executablePath: process.env.CHROMIUM ?? "/usr/bin/chromium",
  args: [`--ignore-certificate-errors-spki-list=${createHash("sha256").update(key).digest("base64")}`],
});
const opened = new Set();

/** @param {string} what @param {unknown} error */
function fail(what, error) {
  console.error(`${what}: ${error}`);
  process.exitCode = 1;
}

/** @param {Download} download */
async function finish(download) {
  if (!statSync(await download.path()).size) throw new Error(`${download.url()} is empty`);
}

/** Opens a URL as a visitor who has not signed in. @param {string} url */
async function open(url, method = "GET", token = "") {
  if (opened.has(url + token)) return;
  opened.add(url + token);
  const page = await browser.newPage(
    token ? { userAgent: "open-links", extraHTTPHeaders: { Authorization: `Bearer ${token}` } } : {},
  );
  try {
    if (method !== "GET") await page.route(url, (route) => route.continue({ method }));
    const saved = page.waitForEvent("download").catch(() => undefined);
    const response = await page.goto(url).catch(async (error) => {
      const download = error.message.includes("Download is starting") && (await saved);
      if (!download) throw error;
      await finish(download);
    });
    if (response && !response.ok()) throw new Error(`${response.status()} ${await response.text()}`);
    console.log(url);
  } catch (error) {
    fail(url, error);
  }
  await page.close();
}

/** @param {Page} page */
const linksIn = (page) => page.locator("a[href]").evaluateAll((all) => all.map((a) => a.getAttribute("href") ?? ""));

/** @param {Page} page */
async function shareAndDownload(page) {
  for (const share of await page.getByRole("button", { name: /^Share/ }).all()) {
    await share.click();
    await open(await copyable(page, "Link"));
    await button(page, "Done").click();
  }
  for (const save of await page.getByRole("button", { name: /^Download/ }).all()) {
    const [download] = await Promise.all([page.waitForEvent("download"), save.click()]);
    await finish(download);
    console.log(download.url());
  }
}

/** Follows the links from view to view. @param {Page} page */
async function openViews(page) {
  const [views, pending] = [new Set(["#/pins"]), new Set()];
  page.on(
    "request",
    (request) => request.resourceType() === "fetch" && !request.url().endsWith("/events") && pending.add(request),
  );
  page.on("requestfinished", (request) => pending.delete(request));
  page.on("requestfailed", (request) => pending.delete(request));
  for (const view of views) {
    await page.goto(consoleUrl + view);
    // The event stream never lets the network be idle.
    await expect(async () => {
      await page.waitForTimeout(300);
      expect(pending.size + (await page.getByText(/^(Loading|Asking)…$/).count())).toBe(0);
    }).toPass(PATIENCE);
    console.log(page.url());
    for (const alert of await page.getByRole("alert").allInnerTexts()) fail(page.url(), alert);
    for (const href of await linksIn(page)) {
      if (href.startsWith("#")) views.add(href);
      else await open(href);
    }
    await shareAndDownload(page);
  }
}

/** @param {Page} page */
async function openEndpoints(page) {
  await link(page, "Tokens").click();
  await button(page, "Create a token").click();
  await page.getByLabel("Name").fill("open-links");
  await button(page, "Create").click();
  const token = await copyable(page, "Token");
  for (const [label, method, path] of PROBES) await open((await copyable(page, label)) + path, method, token);
  await open((await copyable(page, "List the pins")).split("'").at(-2) ?? "", "GET", token);
}

try {
  for (const url of printed) await open(url);
  const peer = { url: consoleUrl.replace(/\/ui\/$/, "") };
  // The tenant comes first, so that the operator's views have its pins.
  for (const token of [CLUSTER_TOKEN, undefined]) {
    const page = await browser.newPage();
    page.on("pageerror", (error) => fail(page.url(), error));
    await signIn(page, peer, "pins", token, CLUSTER_CREDENTIALS);
    if (token) {
      await upload(page, [file("notes.txt", 100)]);
      await choose(page, [file("a.txt", 1), file("b.txt", 2)]);
      await page.getByLabel("Put them in one folder").check();
      await page.getByLabel("Name", { exact: true }).fill("folder");
      await button(page, "Start upload").click();
      await expect(uploads(page)).toContainText(/(\d) of \1 uploads? done.*folder/, PATIENCE);
      await page.reload();
    }
    await openViews(page);
    await openEndpoints(page);
    await page.close();
  }
} finally {
  await browser.close();
}
