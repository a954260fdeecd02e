import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect } from "@playwright/test";
import { button, drop, HOSTILE, link, SHOWN, signIn, test } from "./fixtures.js";

/** Confirms the upload, and returns the link to it. @param {import("@playwright/test").Page} page @param {string} name */
async function addAs(page, name) {
  await page.getByLabel("Name").fill(name);
  await button(page, "Add and pin").click();
  const result = page.getByRole("listitem").filter({ hasText: name.replace(HOSTILE, SHOWN) });
  return new URL((await result.getByRole("link", { name: "Open in gateway" }).getAttribute("href")) ?? "");
}

test("adds picked and dropped files and folders, and links to the gateway", async ({ page, peer }, info) => {
  const site = info.outputPath("site");
  mkdirSync(join(site, "deep/empty"), { recursive: true });
  writeFileSync(join(site, "deep", HOSTILE), "inner");
  writeFileSync(join(site, "deep.txt"), "outer");
  const read = async (/** @type {string} */ url) => (await fetch(url)).text();
  await signIn(page, peer, "add");

  await page.getByLabel("Choose a folder").setInputFiles(site);
  await expect(page.getByLabel("Name")).toHaveValue("site");
  const picked = await addAs(page, "picked");
  expect(picked.origin).not.toBe(peer.url);
  expect(await read(`${picked}/deep/${encodeURIComponent(HOSTILE)}`)).toBe("inner");

  await drop(page, site, join(site, "deep.txt"));
  const dropped = await addAs(page, "dropped");
  expect(await read(`${dropped}/deep.txt`)).toBe("outer");
  expect((await fetch(`${dropped}/site/deep/empty/`)).status).toBe(200);

  // The request is held back, so that the progress can be seen however quick the machine is.
  await page.route("**/add?*", async (route) => {
    await expect(page.getByRole("progressbar", { name: "Upload" })).toBeVisible();
    await route.continue();
  });
  await page
    .getByLabel("Choose files")
    .setInputFiles({ name: "a.txt", mimeType: "text/plain", buffer: Buffer.from("one") });
  expect(await read((await addAs(page, HOSTILE)).href)).toBe("one");
  await expect(link(page, "Show pin")).toHaveCount(3);

  await page.getByLabel("Choose files").setInputFiles(join(site, "deep.txt"));
  await page.unrouteAll();
  await page.getByLabel("Minimum copies").fill("5");
  await button(page, "Add and pin").click();
  await expect(page.getByRole("status")).toContainText(
    /Nothing was added.*not enough peers for so many copies: 5 more.* 1 can/,
  );
});

test("hidden files are left out and listed, and can be taken in", async ({ page, peer }, info) => {
  const site = info.outputPath("site");
  for (const path of [
    "index.html",
    ".env",
    ".git/config",
    ".well-known/security.txt",
    ".well-known/.key",
    "logs/.keep",
  ]) {
    mkdirSync(dirname(join(site, path)), { recursive: true });
    writeFileSync(join(site, path), path);
  }
  await signIn(page, peer, "add");
  await page.getByLabel("Choose a folder").setInputFiles(site);
  await expect(page.getByRole("group", { name: "Hidden files" })).toContainText(/4 hidden.*site\/\.env.*site\/\.git/);
  await page.getByLabel("site/.well-known").check();
  const url = await addAs(page, "site");
  const paths = [
    "index.html",
    ".well-known/security.txt",
    "logs/",
    ".env",
    ".git/config",
    "logs/.keep",
    ".well-known/.key",
  ];
  const codes = await Promise.all(paths.map(async (path) => (await fetch(`${url}/${path}`)).status));
  expect(codes).toEqual([200, 200, 200, 404, 404, 404, 404]);

  // As after selecting all that is in the folder.
  await page.getByLabel("Choose files").setInputFiles([".env", "index.html"].map((name) => join(site, name)));
  await expect(page.getByLabel(".env")).not.toBeChecked();
  expect(await (await fetch(await addAs(page, "all"))).text()).toBe("index.html");
});

test("a file that is uploaded again keeps its options, and the link has the gateway's address", async ({
  page,
  cluster,
}) => {
  const peer = await cluster.grow("alpha", undefined, { CLUSTER_GATEWAYURL: "https://files.example/ipfs/" });
  const options = { "cid-version": "0", "replication-min": "1", "replication-max": "3", "meta-owner": "sales" };
  const cid = await peer.add("report", options, new Blob(["one"]));
  const file = { name: "a.txt", mimeType: "text/plain", buffer: Buffer.from("one") };
  const kept = { replication_factor_min: 1, replication_factor_max: 3, metadata: { owner: "sales" } };
  await signIn(page, peer, "add");
  await page.getByLabel("Choose files").setInputFiles(file);
  await button(page, "Add and pin").click();
  await expect(page.getByRole("listitem").filter({ hasText: "report" })).toContainText("pinned already");
  expect(await peer.call("GET", `allocations/${cid}`)).toMatchObject([{ ...kept, name: "report" }]);
  await page.getByLabel("Choose files").setInputFiles(file);
  expect((await addAs(page, "renamed")).href).toBe(`https://files.example/ipfs/${cid}?filename=a.txt`);
  expect(await peer.call("GET", `allocations/${cid}`)).toMatchObject([{ ...kept, name: "renamed" }]);
});
