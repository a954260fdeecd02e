// What every test gets: a cluster of its own, and a page that must break no rule of its policy.

import { test as base, expect } from "@playwright/test";
import { Cluster, PASSWORD, USER } from "./cluster.js";

/** @import { Page } from "@playwright/test" */
/** @import { Peer } from "./cluster.js" */

export const HOSTILE = `<img src=x onerror=alert(1)>"'&amp;#?%2F+\u202egpj.exe`;
/** How the page shows it. */
export const SHOWN = HOSTILE.replace("\u202e", "\\u{202e}");

/** The browser maps this name to loopback, so that the page takes its user for a remote one. */
export const REMOTE = "console.test";

/** @type {ReturnType<typeof base.extend<{cluster: Cluster, peer: Peer}>>} */
export const test = base.extend({
  // biome-ignore lint/correctness/noEmptyPattern: Playwright reads a fixture's needs from this pattern
  cluster: async ({}, use) => {
    const cluster = new Cluster();
    await use(cluster);
    await cluster.remove();
  },
  peer: async ({ cluster }, use) => use(await cluster.grow("alpha")),
  page: async ({ page }, use) => {
    /** @type {string[]} */
    const faults = [];
    page.on("pageerror", (error) => faults.push(error.message));
    page.on("dialog", (dialog) => faults.push(`a dialog of the browser: ${dialog.message()}`));
    page.on("console", (message) => /Content.Security.Policy/i.test(message.text()) && faults.push(message.text()));
    page.on("request", (request) => {
      const url = new URL(request.url());
      const isLocal = ["127.0.0.1", REMOTE].includes(url.hostname) || url.protocol === "blob:";
      if (!isLocal || url.pathname === "/ui/x") faults.push(`a request for ${url}`);
    });
    // Without one of its modules the page stays blank, and a test would only report what it has waited for.
    page.on("requestfailed", (request) => {
      const cause = request.failure()?.errorText;
      if (request.resourceType() === "script" && cause !== "net::ERR_ABORTED")
        faults.push(`${cause}: ${request.url()}`);
    });
    await use(page);
    expect(faults).toEqual([]);
  },
});

/** @param {Page} page @param {string} name */
export const button = (page, name) => page.getByRole("button", { name, exact: true });

/** @param {Page} page @param {string} name */
export const link = (page, name) => page.getByRole("link", { name, exact: true });

/** The table of the network names each peer again, and is left out. @param {Page} page @param {string} hasText */
export const row = (page, hasText) =>
  page.getByRole("row").filter({ hasText, hasNot: page.locator('[data-title="Between"]') });

/** @param {Page} page */
export const title = (page) => page.getByRole("heading", { level: 1 });

/** Follows a link, and waits for its view: until then, a locator finds the rows of the last one.
 * @param {Page} page @param {string} name */
export async function goTo(page, name) {
  await link(page, name).click();
  await title(page).filter({ hasText: name }).waitFor();
}

/** @param {Page} page @param {{url: string}} peer @param {string} [token] the password is used without it */
export async function signIn(page, peer, view = "", token = undefined, credentials = `${USER}:${PASSWORD}`) {
  await page.goto(`${peer.url}/ui/#/${view}`);
  if (token) {
    await button(page, "Use a token instead").click();
    await page.getByLabel("Token").fill(token);
  } else {
    const [user = "", password = ""] = credentials.split(/:(.*)/);
    await page.getByLabel("User").fill(user);
    await page.getByLabel("Password").fill(password);
  }
  await page.keyboard.press("Enter");
  await button(page, "Sign out").waitFor();
}

/** Only a drop that the browser itself makes carries folders. @param {Page} page @param {string[]} files */
export async function drop(page, ...files) {
  const [browser, zone] = [
    await page.context().newCDPSession(page),
    page.locator(page.url().endsWith("#/pins") ? "h1" : ".drop strong"),
  ];
  await zone.scrollIntoViewIfNeeded();
  const { x = 0, y = 0 } = (await zone.boundingBox()) ?? {};
  for (const type of /** @type {const} */ (["dragEnter", "dragOver", "drop"])) {
    await browser.send("Input.dispatchDragEvent", { type, x, y, data: { items: [], files, dragOperationsMask: 1 } });
  }
}

/** @param {string} name @param {number} size */
export const file = (name, size) => ({ name, mimeType: "text/plain", buffer: Buffer.alloc(size, "x") });

/** @typedef {string[] | ReturnType<typeof file>[]} Files */

/** @param {Page} page @param {Files} files */
export async function choose(page, files, picker = "Choose files") {
  await button(page, "Upload").click();
  await page.getByLabel(picker).setInputFiles(files);
}

/** @param {Page} page @param {Files} files */
export async function upload(page, files) {
  await choose(page, files);
  await button(page, "Start upload").click();
}

/** @param {Page} page */
export const uploads = (page) => page.getByRole("region", { name: "Uploads" });

/** The text that is offered for copying under a label. @param {Page} page @param {string} name */
export const copyable = (page, name) => page.getByRole("group", { name, exact: true }).locator("code").innerText();
