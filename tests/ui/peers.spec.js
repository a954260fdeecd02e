import { randomBytes } from "node:crypto";
import { expect } from "@playwright/test";
import { button, goTo, HOSTILE, link, row, SHOWN, signIn, test, title } from "./fixtures.js";

test("invites a peer, rebalances onto it, and drains it", async ({ page, peer, cluster }) => {
  for (let index = 0; index < 6; index++)
    await peer.add(`file-${index}`, { replication: "1" }, new Blob([randomBytes(2 << 20)]));
  await signIn(page, peer, "peers");
  await expect(row(page, "alpha")).toContainText(/\d+\.\d+\.\d+.*12 MiB of/);
  await button(page, "Invite a peer").click();
  await button(page, "Create invitation").click();
  await expect(page.getByRole("dialog")).toContainText("is a secret");
  const word = await page.locator(".copyable code").first().innerText();
  await button(page, "Done").click();
  await cluster.grow("beta", word);
  await expect(row(page, "beta")).toContainText("0 B of");
  await expect(page.getByRole("region", { name: "Network" })).toContainText(/alpha and beta.*Direct.*\d ms/);

  await button(page, "Rebalance").click();
  await expect(page.getByRole("dialog")).toContainText("This moves 3 copies");
  await button(page, "Start rebalance").click();
  await expect(page.getByRole("dialog")).toBeHidden();
  await expect(row(page, "beta")).toContainText("6 MiB of");

  await row(page, "beta").getByRole("button", { name: "Drain" }).click();
  await button(page, "Start drain").click();
  await button(page, "Progress").click();
  await expect(page.getByRole("dialog")).toContainText("safe to switch off");
  await button(page, "Done").click();
  await button(page, "End drain").click();
  await expect(row(page, "beta")).not.toContainText("Draining");
});

test("a single copy of everything is not shown in green", async ({ page, peer }) => {
  await peer.add("once", {});
  await signIn(page, peer);
  await expect(title(page)).toHaveText("One lost peer can lose content");
  await expect(page.locator(".verdict.warn")).toContainText("It survives the loss of 0 peers");
});

test("the verdict follows a peer's death, and a lost connection is shown", async ({ page, peer, cluster }) => {
  const other = await cluster.grow(HOSTILE);
  await peer.add("twice", { replication: "2" });
  await signIn(page, peer);
  await expect(title(page)).toHaveText("Your content is safe");
  await expect(page.locator(".verdict")).toContainText("It survives the loss of 1 peer.");
  await button(page, "Pause repairs").click();
  await button(page, "Resume repairs").click();

  await other.kill();
  await expect(title(page)).toHaveText("Your content is not safe");
  await expect(row(page, SHOWN)).toContainText("Down");
  await expect(page.locator(".figures > div", { hasText: "Below their minimum" }).locator("dd")).toHaveText("1");
  await goTo(page, "Pins");
  await expect(row(page, "twice")).toContainText(/Peer silent.*1 of 2/);
  await page.getByLabel("Status").selectOption("Failed or silent");
  await page.reload();
  await expect(row(page, "twice")).toContainText(/Peer silent.*1 of 2/);
  await page.getByLabel("Status").selectOption("Any status");

  await peer.kill();
  await expect(page.getByText("The connection to the peer is lost")).toBeVisible();
  await peer.start();
  await expect(page.getByText("Live", { exact: true })).toBeVisible();
  await peer.add("afterwards");
  await expect(row(page, "afterwards")).toBeVisible();
});

test("a figure leads to its pins, and a dead peer is retired in one task", async ({ page, peer, cluster }) => {
  const lost = await cluster.grow("beta");
  await cluster.grow("gamma");
  await peer.add("on beta", { replication: "2", "user-allocations": `${peer.id},${lost.id}` });
  await peer.add("elsewhere", { replication: "2", "user-allocations": `${peer.id},${cluster.peers[2]?.id}` });
  await signIn(page, peer);
  await expect(title(page)).toHaveText("Your content is safe");
  await lost.kill();
  await expect(row(page, "beta")).toContainText("Down");
  await link(page, "With a single copy").click();
  await expect(row(page, "on beta")).toContainText("1 of 2");
  await expect(page.locator("tbody a")).toHaveText(["on beta"]);

  await goTo(page, "Peers");
  await row(page, "beta").getByRole("button", { name: "Retire" }).click();
  const dialog = page.getByRole("dialog");
  await expect(dialog).toContainText("1 pin counts on it");
  await button(page, "Replace its copies now").click();
  await expect(dialog).toContainText("All its copies are replaced");
  await button(page, "Remove peer").click();
  await expect(dialog).toContainText(/beta is removed.*Your content is safe\. All 2 pins/);
  await button(page, "Done").click();
  await expect(row(page, "beta")).toBeHidden();
});

test("retiring warns of a pin on every peer that only the dead one has", async ({ page, cluster }) => {
  const peer = await cluster.grow("alpha", undefined, { CLUSTER_EMBEDDED_STORAGEMAX: "64MiB" });
  const roomy = await cluster.grow("beta");
  const cid = await roomy.add("large", { local: "true" }, new Blob([randomBytes(60 << 20)]));
  await signIn(page, peer, `pins/${cid}`);
  await expect(row(page, "alpha").first()).toContainText("no space");
  await roomy.kill();
  await goTo(page, "Peers");
  await row(page, "beta").getByRole("button", { name: "Retire" }).click();
  await expect(button(page, "Remove it anyway")).toBeVisible();
  await expect(button(page, "Remove peer")).toBeHidden();
  await link(page, "1 pin has no copy on any running peer.").click();
  await expect(row(page, "large")).toContainText("0 of");
});

test("shows what a follower holds, and its spot check", async ({ page, peer, cluster }) => {
  for (let index = 0; index < 8; index++) await peer.add(`file-${index}`);
  const [{ token }] = await peer.call("POST", "followers/open");
  await cluster.grow("volunteer", token, { CLUSTER_FOLLOWERSTORAGEMAX: "20KB" });
  await signIn(page, peer, "peers");
  await expect(row(page, "volunteer")).toContainText(/8 pins \(100 %\).*Passed/);
  await expect(page.getByText("it may fetch it from elsewhere")).toBeVisible();
});

test("groups peers by site, tries the loss of one, and manages a policy", async ({ page, peer, cluster }) => {
  await cluster.grow("beta", undefined, { CLUSTER_TAGS_TAGS: "group:west,disk:ssd" });
  await peer.add("twice", { replication: "2" });
  await signIn(page, peer, "peers");
  const west = page.getByRole("region", { name: "Site west" });
  const dialog = page.getByRole("dialog");
  await expect(west).toContainText(/beta.*disk=ssd/);
  await expect(west).not.toContainText("alpha");
  await west.getByRole("button", { name: "Try its loss" }).click();
  await expect(dialog).toContainText("Every pin would keep a copy.");
  await button(page, "Done").click();

  await button(page, "Create a policy").click();
  await page.getByLabel("Name").fill("regional");
  await page.getByLabel("Minimum copies").fill("2");
  await page.getByLabel("Only on peers with").fill("group=west");
  await button(page, "Save").click();
  await expect(dialog).toContainText(/Ruled out: alpha .* has group=default/);
  await page.getByLabel("Minimum copies").fill("1");
  await button(page, "Save").click();
  await button(page, "Make default").click();
  await expect(row(page, "regional")).toContainText("Default");
  await peer.add("once");
  await expect(west.locator('td[data-title="Pins"]')).toHaveText("2");
  await west.getByRole("button", { name: "Try its loss" }).click();
  await expect(dialog).toContainText("1 pin would be lost");
  await button(page, "Done").click();

  await row(page, "regional").getByRole("button", { name: "Edit" }).click();
  await page.getByLabel("Only on peers with").fill("group=default");
  await button(page, "Save").click();
  await expect(dialog).toContainText("This moves 1 pin");
  await button(page, "Save and move").click();
  await expect(west.locator('td[data-title="Pins"]')).toHaveText("1");
});
