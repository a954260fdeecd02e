import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect } from "@playwright/test";
import { button, choose, copyable, drop, file, HOSTILE, SHOWN, signIn, test, uploads } from "./fixtures.js";

/** Confirms the upload, and returns the link to it. @param {import("@playwright/test").Page} page @param {string} name */
async function addAs(page, name) {
  await page.getByLabel("Name", { exact: true }).fill(name);
  await button(page, "Start upload").click();
  await uploads(page)
    .getByLabel(`Share ${name.replace(HOSTILE, SHOWN)}`)
    .click();
  const url = new URL(await copyable(page, "Link"));
  await button(page, "Done").click();
  return url;
}

test("adds picked and dropped files and folders, and links to the gateway", async ({ page, peer }, info) => {
  const site = info.outputPath("site");
  mkdirSync(join(site, "deep/empty"), { recursive: true });
  writeFileSync(join(site, "deep", HOSTILE), "inner");
  writeFileSync(join(site, "deep.txt"), "outer");
  const read = async (/** @type {string} */ url) => (await fetch(url)).text();
  await signIn(page, peer, "pins");

  await choose(page, [site], "Choose a folder");
  await expect(page.getByLabel("Name", { exact: true })).toHaveValue("site");
  const picked = await addAs(page, "picked");
  expect(picked.origin).not.toBe(peer.url);
  expect(await read(`${picked}/deep/${encodeURIComponent(HOSTILE)}`)).toBe("inner");

  await drop(page, site, join(site, "deep.txt"));
  await page.getByLabel("Put them in one folder").check();
  const dropped = await addAs(page, "dropped");
  expect(await read(`${dropped}/deep.txt`)).toBe("outer");
  expect((await fetch(`${dropped}/site/deep/empty/`)).status).toBe(200);

  await choose(page, [file("a.txt", 3)]);
  expect(await read((await addAs(page, HOSTILE)).href)).toBe("xxx");

  await choose(page, [join(site, "deep.txt")]);
  await page.getByText("Copies and expiry").click();
  await page.getByLabel("Minimum copies").fill("5");
  await button(page, "Start upload").click();
  await expect(uploads(page)).toContainText(/1 failed.*not enough peers for so many copies: 5 more.* 1 can/);
});

test("the form for dropped files takes the focus before the user can move it", async ({ page, peer }, info) => {
  const path = info.outputPath("a.txt");
  writeFileSync(path, "text");
  await signIn(page, peer, "pins");
  await expect(page.getByText("No pins yet")).toBeVisible();
  await page.evaluate(() => {
    // This runs before the form is painted, so no user can be quicker.
    function enterName() {
      const field = /** @type {HTMLElement | null} */ (document.querySelector("dialog [name=name]"));
      if (!field) return requestAnimationFrame(enterName);
      document.body.dataset.firstFocus = document.activeElement?.textContent;
      return field.focus();
    }
    enterName();
  });
  await drop(page, path);
  await expect(page.locator("body")).toHaveAttribute("data-first-focus", "Start upload");
  await expect(page.getByLabel("Name", { exact: true })).toBeFocused();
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
  await signIn(page, peer, "pins");
  await choose(page, [site], "Choose a folder");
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
  await choose(
    page,
    [".env", "index.html"].map((name) => join(site, name)),
  );
  await expect(page.getByLabel(".env")).not.toBeChecked();
  expect(await (await fetch(await addAs(page, "all"))).text()).toBe("index.html");
});

test("a file that is uploaded again is not weakened, and the link has the gateway's address", async ({
  page,
  cluster,
}) => {
  const peer = await cluster.grow("alpha", undefined, { CLUSTER_GATEWAYURL: "https://files.example/ipfs/" });
  const options = { "cid-version": "0", "replication-min": "1", "replication-max": "3", "meta-owner": "sales" };
  const cid = await peer.add("report", options, new Blob(["xxx"]));
  const kept = { replication_factor_min: 1, replication_factor_max: 3, metadata: { owner: "sales" } };
  await signIn(page, peer, "pins");
  await choose(page, [file("a.txt", 3)]);
  await page.getByText("Copies and expiry").click();
  await page.getByLabel("Maximum copies").fill("1");
  await button(page, "Start upload").click();
  await expect(uploads(page)).toContainText(/Already pinned.*1 to 3 copies.*its name "report"/);
  expect(await peer.call("GET", `allocations/${cid}`)).toMatchObject([{ ...kept, name: "report" }]);
  await choose(page, [file("a.txt", 3)]);
  expect((await addAs(page, "renamed")).href).toBe(`https://files.example/ipfs/${cid}?filename=renamed`);
  expect(await peer.call("GET", `allocations/${cid}`)).toMatchObject([
    { metadata: kept.metadata, replication_factor_max: -1, name: "renamed" },
  ]);
});
