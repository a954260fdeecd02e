import { randomBytes } from "node:crypto";
import { expect } from "@playwright/test";
import { cidOf, USER } from "./cluster.js";
import { button, goTo, HOSTILE, link, row, SHOWN, signIn, test, title } from "./fixtures.js";

test("a new pin appears by itself, and is edited, unpinned and brought back", async ({ page, peer }) => {
  await signIn(page, peer, "pins");
  await expect(page.getByText("No pins yet")).toBeVisible();
  const options = { replication: "1", "expire-at": "2099-01-02T03:04:05Z", [`meta-${HOSTILE}`]: HOSTILE };
  const cid = await peer.add(HOSTILE, options);
  await expect(row(page, SHOWN)).toContainText("Pinned");
  await row(page, SHOWN).getByRole("link").click();
  await expect(title(page)).toHaveText(SHOWN);
  await expect(page.getByRole("definition").filter({ hasText: SHOWN })).toBeVisible();
  await expect(row(page, USER)).toContainText("add");

  const [before] = await peer.call("GET", `allocations/${cid}`);
  await button(page, "Edit").click();
  await page.getByLabel("Name").fill("report");
  await page.getByLabel("Maximum copies").fill("2");
  await button(page, "Save").click();
  await expect(title(page)).toHaveText("report");
  const edited = { ...before, name: "report", replication_factor_max: 2, timestamp: expect.any(String) };
  expect(await peer.call("GET", `allocations/${cid}`)).toMatchObject([edited]);

  await button(page, "Unpin").click();
  await expect(page.getByText("This CID is not pinned")).toBeVisible();
  await button(page, "Undo").click();
  // The title alone proves nothing: it keeps the name until the status, too, has been read again.
  await expect(page.getByRole("status")).toContainText("Undone");
  await expect(title(page)).toHaveText("report");
  expect(await peer.call("GET", `allocations/${cid}`)).toEqual([edited]);
  await expect(row(page, "restore")).toBeVisible();

  await button(page, "Edit").click();
  await peer.call("POST", `pins/${cid}?name=theirs`);
  await expect(page.locator("h1")).toHaveText("theirs");
  await button(page, "Save").click();
  await expect(page.getByRole("alert")).toContainText("Somebody else has changed this pin");
  await button(page, "Cancel").click();

  await peer.call("DELETE", `pins/${cid}`);
  await link(page, "Pins").click();
  await goTo(page, "Recently unpinned");
  await expect(row(page, "theirs")).toContainText("Still there");
  await row(page, "theirs").getByRole("button", { name: "Restore" }).click();
  await expect(page.getByText("Nothing to restore")).toBeVisible();
});

test("shows the bytes, the rate and the source of a running fetch", async ({ page, cluster }) => {
  const alpha = await cluster.grow("alpha");
  const cid = await alpha.add("film", {}, new Blob([randomBytes(60_000_000)]));
  // At this rate, the content takes five minutes.
  await cluster.grow("beta", undefined, { CLUSTER_MAXRECEIVERATE: "200kB" });
  await signIn(page, alpha, `pins/${cid}`);
  await expect(row(page, "beta")).toContainText(/ of 57.* MiB, .*B\/s from alpha/);
  await expect(page.getByRole("progressbar", { name: "Fetched" })).toBeVisible();
});

test("pins a CID, shows why it fails, and retries", async ({ page, cluster }) => {
  const peer = await cluster.grow("alpha", undefined, { CLUSTER_IPFSHTTP_PINTIMEOUT: "1s" });
  const sound = await peer.add("sound");
  await signIn(page, peer, "pins");
  await button(page, "Pin a CID").click();
  await page.getByLabel("Name").fill("absent");
  for (const [cid, cause] of /** @type {const} */ ([
    ["nonsense", /cid|path/i],
    [sound, /pinned already/],
  ])) {
    await page.getByLabel("CID or IPFS path").fill(cid);
    await button(page, "Pin").click();
    await expect(page.getByRole("alert")).toHaveText(cause);
  }
  await page.getByLabel("CID or IPFS path").fill(cidOf("late"));
  await button(page, "Pin").click();
  await expect(row(page, "Pin failed")).toContainText("attempt");
  await expect(row(page, "Pin failed")).toContainText("Next attempt");

  await link(page, "Pins").click();
  await page.getByLabel("Status").selectOption("Failed or silent");
  await expect(row(page, "sound")).toBeHidden();
  await link(page, "absent").click();
  const retried = page.waitForResponse(/\/recover$/);
  await button(page, "Retry").click();
  expect((await retried).ok()).toBe(true);
  await peer.add("", { "no-pin": "true" }, new Blob(["late"]));
  await expect(row(page, "Pinned")).toContainText("alpha");
});

test("pages and searches a large pinset with bounded requests", async ({ page, peer }) => {
  const total = 4000;
  const nameOf = (/** @type {number} */ index) => `item-${String(index).padStart(7, "0")}`;
  for (let first = 0; first < total; first += 2000) {
    const names = Array.from({ length: 2000 }, (_, index) => nameOf(first + index));
    await peer.call("POST", "pins", names.map((name) => `${JSON.stringify({ cid: cidOf(name), name })}\n`).join(""));
  }
  /** @type {string[]} */
  const lists = [];
  page.on("request", (request) => /\/(pins|allocations)(\?|$)/.test(request.url()) && lists.push(request.url()));
  await signIn(page, peer, "pins");
  const names = page.locator("tbody a");
  await expect(names).toHaveCount(25);
  await page.getByLabel("Status").selectOption("Failed or silent");
  await expect(page.getByText("No pin matches")).toBeVisible();
  // With an order, the peer cannot use its index of statuses.
  expect(lists.filter((url) => /filter=/.test(url) && /order=/.test(url))).toEqual([]);
  await page.getByLabel("Status").selectOption("Any status");
  await expect(names).toHaveCount(25);
  await page.getByLabel("Search").fill("item-00001");
  await expect(names.first()).toHaveText(nameOf(100));
  await button(page, "Next").click();
  await expect(names.first()).toHaveText(nameOf(125));
  await button(page, "Previous").click();
  await expect(names.first()).toHaveText(nameOf(100));
  await page.getByLabel("Search").fill(cidOf(nameOf(777)));
  await expect(names).toHaveText([nameOf(777)]);
  await page.getByLabel("Search").fill("M-0003999");
  await expect(names).toHaveText([nameOf(3999)]);
  await page.getByLabel("Search").fill(HOSTILE);
  await expect(page.getByText("No pin matches")).toBeVisible();
  expect(lists.filter((url) => !/[?&](limit|cids)=/.test(url))).toEqual([]);
});

test("a key that is pressed just as the search begins is kept, and a link resets the search", async ({
  page,
  peer,
}) => {
  await signIn(page, peer, "pins");
  const search = page.getByLabel("Search");
  await search.evaluate((/** @type {HTMLInputElement} */ field) => {
    function pressKey() {
      field.value += "t";
      field.dispatchEvent(new Event("input"));
    }
    addEventListener("hashchange", pressKey, { once: true });
  });
  await search.fill("repor");
  await expect(page).toHaveURL(/search=report$/);
  await expect(search).toHaveValue("report");
  await link(page, "Pins").click();
  await expect(search).toHaveValue("");
});

test("a sharded root is one pin, and its page shows where the shards lie", async ({ page, cluster }) => {
  const settings = { CLUSTER_EMBEDDED_STORAGEMAX: "1GB" };
  const peer = await cluster.grow("alpha", undefined, settings);
  await cluster.grow("beta", undefined, settings);
  const lost = await cluster.grow("gamma", undefined, settings);
  const options = { shard: "true", "shard-size": "300000", replication: "2" };
  await peer.add("archive", options, new Blob([randomBytes(12 << 18)]));
  await signIn(page, peer, "pins");
  await expect(row(page, "archive")).toContainText("2 of 2");
  await expect(page.getByRole("row")).toHaveCount(2);
  await row(page, "archive").getByRole("link").first().click();
  await expect(page.getByText("14 shards, each with at least 2 copies.")).toBeVisible();
  await expect(page.locator(".strip rect.good")).toHaveCount(28);

  await button(page, "Edit").click();
  await page.getByLabel("Name").fill("films");
  await button(page, "Save").click();
  await expect(title(page)).toHaveText("films");
  await lost.kill();
  await expect(page.getByText("have fewer copies than the minimum")).toBeVisible();
  await expect(page.locator(".strip rect.bad").first()).toBeVisible();
});
