import { rmSync, writeFileSync } from "node:fs";
import { expect } from "@playwright/test";
import { button, choose, file, link, signIn, test, upload, uploads } from "./fixtures.js";

/** @import { Page } from "@playwright/test" */
/** @import { Peer } from "./cluster.js" */

/** @param {Peer} peer @param {string} token */
const pinNames = async (peer, token) =>
  (await peer.call("GET", "allocations", undefined, token)).map(({ name }) => name).sort();

/** Slows uploads down, so that they can be caught in the middle. Returns what ends that. @param {Page} page */
async function throttle(page) {
  const browser = await page.context().newCDPSession(page);
  /** @param {number} uploadThroughput */
  const set = (uploadThroughput) =>
    browser.send("Network.emulateNetworkConditions", {
      offline: false,
      latency: 0,
      downloadThroughput: -1,
      uploadThroughput,
    });
  await browser.send("Network.enable");
  await set(100_000);
  return () => set(-1);
}

/** @param {Page} page */
const warnsOnLeaving = (page) => page.evaluate(() => !dispatchEvent(new Event("beforeunload", { cancelable: true })));

test("200 files become 200 named pins, under a rate limit and across views", async ({ page, peer }) => {
  const token = await peer.tenant("acme", { max_requests: 15 });
  const names = Array.from({ length: 200 }, (_, index) => `photo-${100 + index}.jpg`);
  await signIn(page, peer, "", token);
  await upload(
    page,
    names.map((name, index) => file(name, index)),
  );
  await link(page, "Tokens").click();
  await expect(uploads(page)).toContainText("200 of 200 uploads done", { timeout: 120_000 });
  await peer.call("PATCH", "tenants/acme", '{"max_requests":null}');
  expect(await pinNames(peer, token)).toEqual(names);
});

test("equal names stay two pins, and equal content is reported as one", async ({ page, peer }) => {
  const token = await peer.tenant("acme");
  await signIn(page, peer, "", token);
  await upload(page, [file("a.txt", 1), file("a.txt", 2), file("copy.txt", 2)]);
  await expect(uploads(page)).toContainText(/3 of 3.*copy.txtAlready pinned. It keeps its name "a.txt"/);
  expect(await pinNames(peer, token)).toEqual(["a.txt", "a.txt"]);
});

test("an upload survives a restart of the peer, and leaving the page asks first", async ({ page, peer }) => {
  const token = await peer.tenant("acme");
  await signIn(page, peer, "", token);
  const release = await throttle(page);
  await upload(page, [file("film.mp4", 3e6)]);
  await expect(uploads(page)).toContainText(/[1-9]% of 3 MB/);
  await peer.kill();
  await release();
  await expect(uploads(page)).toContainText("Retrying…");
  expect(await warnsOnLeaving(page)).toBe(true);
  await peer.start();
  await expect(uploads(page)).toContainText("1 of 1 upload done");
  expect(await pinNames(peer, token)).toEqual(["film.mp4"]);
  expect(await warnsOnLeaving(page)).toBe(false);
});

for (const next of ["acme", "globex"]) {
  test(`the queue outlasts a revoked token only for the same tenant: acme, then ${next}`, async ({ page, peer }) => {
    await peer.tenant("globex");
    await signIn(page, peer, "", await peer.tenant("acme"));
    const release = await throttle(page);
    await upload(page, [file("film.mp4", 5e6)]);
    await peer.call("DELETE", "tenants/acme/tokens/console");
    await expect(page.getByText("1 upload will continue")).toBeVisible();
    await release();
    const [{ token }] = await peer.call("POST", `tenants/${next}/tokens/new?scope=admin`);
    await signIn(page, peer, "", token);
    await upload(page, [file("later", 1)]);
    const names = next === "acme" ? ["film.mp4", "later"] : ["later"];
    await expect(uploads(page)).toContainText(`${names.length} of ${names.length} upload`);
    expect(await pinNames(peer, token)).toEqual(names);
  });
}

test("uploads are cancelled and retried, and signing out asks before it stops them", async ({ page, peer }) => {
  const token = await peer.tenant("acme");
  await signIn(page, peer, "", token);
  const release = await throttle(page);
  await upload(page, [file("a", 5e6), file("b", 5e6), file("c", 1)]);
  await expect(uploads(page)).toContainText("1 of 3");
  await button(page, "Cancel a").click();
  await expect(uploads(page)).toContainText(/b\d+% of.*aCancelled/);
  await button(page, "Cancel all").click();
  const [retried] = await Promise.all([page.waitForRequest(/\/add\?/), button(page, "Retry b").click()]);
  await button(page, "Sign out").click();
  await expect(page.getByRole("dialog")).toContainText("1 unfinished upload");
  await button(page, "Sign out anyway").click();
  // The browser aborts a request a little later. At full speed, it could be complete by then.
  await expect.poll(() => retried.failure()?.errorText).toBe("net::ERR_ABORTED");
  await release();
  await signIn(page, peer, "", token);
  await expect(uploads(page)).toBeHidden();
  expect(await pinNames(peer, token)).toEqual(["c"]);
});

test("what cannot fit the quota is not sent", async ({ page, peer }) => {
  const token = await peer.tenant("acme", { max_bytes: 8e6, max_pins: 2 });
  /** @type {(string | null)[]} */
  const sent = [];
  page.on(
    "request",
    (request) => request.method() === "POST" && sent.push(new URL(request.url()).searchParams.get("default-name")),
  );
  await signIn(page, peer, "", token);
  await expect(page.getByRole("main")).toContainText("0 B of 8 MB");
  const release = await throttle(page);
  await choose(page, [file("huge", 9e6), file("a", 3e6), file("b", 3e6), file("third", 1)]);
  await expect(page.getByRole("dialog")).toContainText(
    /hugeOver the quota of 8 MB by 1 MB.*thirdOver the quota of 2 pins/,
  );
  await button(page, "Upload 2 of 4").click();

  await choose(page, [file("late", 1)]);
  await expect(page.getByRole("alert")).toContainText("beside the queued uploads");
  await expect(button(page, "Start upload")).toBeDisabled();
  await button(page, "Cancel").click();

  await peer.call("PATCH", "tenants/acme", '{"max_bytes":4000000}');
  await release();
  await expect(uploads(page)).toContainText(/1 failed.*Over the quota of 4 MB by 2 MB/);

  await link(page, "Sites").click();
  await page.getByLabel("Choose files").setInputFiles(file("index.html", 9e6));
  await expect(page.getByRole("alert")).toContainText("Over the quota");
  await expect(button(page, "Publish")).toBeDisabled();
  expect(sent).toEqual(["a"]);
});

test("a file that has vanished fails with that cause", async ({ page, peer }, info) => {
  const path = info.outputPath("gone.txt");
  writeFileSync(path, "text");
  await signIn(page, peer, "pins");
  await choose(page, [path]);
  await expect(page.getByRole("dialog")).toContainText("4 B");
  rmSync(path);
  await button(page, "Start upload").click();
  await expect(uploads(page)).toContainText("gone.txt was changed or removed");
});
