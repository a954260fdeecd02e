import { expect } from "@playwright/test";
import { cidOf, freePort } from "./cluster.js";
import { button, copyable, goTo, HOSTILE, link, REMOTE, row, SHOWN, signIn, test, title } from "./fixtures.js";

/** Settings for HTTPS with an authority that is never reached. */
const https = async () => ({
  CLUSTER_HTTPS_DOMAINS: "ipfs.invalid",
  CLUSTER_HTTPS_LISTENMULTIADDRESS: `/ip4/127.0.0.1/tcp/${await freePort()}`,
  CLUSTER_HTTPS_REDIRECTLISTENMULTIADDRESS: `/ip4/127.0.0.1/tcp/${await freePort()}`,
  CLUSTER_HTTPS_ACMEDIRECTORY: `https://127.0.0.1:${await freePort()}/dir`,
  CLUSTER_HTTPS_PUBLICPORT: "443",
  CLUSTER_HTTPS_APIS: "restapi,pinsvcapi",
});

test("a remote user gets no link to a gateway on loopback, and is told why", async ({ page, peer }) => {
  await peer.call("POST", `names/blog/publish?path=/ipfs/${await peer.add("notes")}`);
  await signIn(page, { url: peer.url.replace("127.0.0.1", REMOTE) }, "pins");
  await Promise.all([page.waitForEvent("download"), button(page, "Download notes").click()]);
  await button(page, "Share notes").click();
  await expect(page.getByRole("dialog")).toContainText("There is no link. No public address");
  await button(page, "Done").click();
  await link(page, "Sites").click();
  await link(page, "blog").click();
  await expect(page.getByRole("main")).toContainText("There is no link");
  await expect(page.locator("a[href^=http]")).toHaveCount(0);
});

test("links and endpoints have the domain", async ({ page, cluster }) => {
  const peer = await cluster.grow("alpha", undefined, await https());
  const token = await peer.tenant("acme");
  const cid = await peer.add("notes", {}, undefined, token);
  await signIn(page, peer, "pins", token);
  await button(page, "Share notes").click();
  expect(await copyable(page, "Link")).toBe(`https://ipfs.invalid/ipfs/${cid}?filename=notes`);
  await button(page, "Done").click();
  await link(page, "Tokens").click();
  await button(page, "Create a token").click();
  await page.getByLabel("Name").fill("ci");
  await button(page, "Create").click();
  expect(await copyable(page, "List the pins")).toContain(`https://ipfs.invalid:${new URL(peer.url).port}/`);
  expect(await copyable(page, "Pinning Service endpoint")).toMatch(/^https:\/\/ipfs.invalid:\d+$/);
});

test("a failed certificate shows its cause and remedy, and can be retried", async ({ page, cluster }) => {
  const peer = await cluster.grow("alpha", undefined, await https());
  await peer.call("POST", `names/blog/publish?path=/ipfs/${await peer.add("notes")}`);
  await peer.call("POST", "names/blog/domains/blog.invalid");
  await signIn(page, peer);
  for (const [domain, view] of Object.entries({ "ipfs.invalid": "", "blog.invalid": "sites?name=blog" })) {
    await page.goto(`${peer.url}/ui/#/${view}`);
    await expect(row(page, domain)).toContainText(/No certificate.*Cause: .*(DNS|authority).*Remedy: \w/);
    await expect(link(page, domain)).toHaveCount(0);
    await row(page, domain).getByRole("button", { name: "Retry now" }).click();
    await expect(page.getByRole("status")).toContainText("try again");
    await button(page, "Dismiss").click();
  }
});

test("a takedown needs a reason, stops serving, is marked, and can be undone", async ({ page, peer }) => {
  const cid = await peer.add("film");
  await signIn(page, peer, `pins/${cid}`);
  const href = String(await link(page, "Open in gateway").getAttribute("href"));
  const status = async () => (await fetch(href)).status;
  await button(page, "Take down").click();
  await button(page, "Stop serving").click();
  await expect(page.getByLabel("Reason")).toBeFocused();
  await page.getByLabel("Reason").fill(HOSTILE);
  await button(page, "Stop serving").click();
  await expect(page.getByText("Taken down")).toContainText(`by ann: ${SHOWN}`);
  await expect.poll(status).toBe(410);
  await goTo(page, "Pins");
  await expect(row(page, "film")).toContainText("Taken down");
  await expect(button(page, "Share film")).toBeHidden();
  await goTo(page, "Takedowns");
  await expect(row(page, SHOWN)).toContainText("ann");
  await button(page, "Undo takedown").click();
  await expect(page.getByText("No takedowns")).toBeVisible();
  await expect.poll(status).toBe(200);
});

test("a takedown by CID marks its other version, and warns of a peer that is down", async ({ page, peer, cluster }) => {
  const content = new Blob(["film"]);
  await peer.add("old", { "cid-version": "0" }, content);
  const cid = await peer.add("new", { "raw-leaves": "false" }, content);
  await signIn(page, peer, "pins/takedowns");
  await button(page, "Take down a CID").click();
  await page.getByLabel("CID", { exact: true }).fill(cid);
  await page.getByLabel("Reason").fill("notice 4");
  await (await cluster.grow("beta")).kill();
  await button(page, "Stop serving").click();
  await expect(page.getByRole("status")).toContainText(/Warning: .*beta/);
  await goTo(page, "Pins");
  await expect(row(page, "Qm")).toContainText("Taken down");
});

test("content that never arrived is not lost, and its owner sees why it waits", async ({ page, peer }) => {
  const token = await peer.tenant("acme");
  await peer.add("here");
  await peer.call("POST", `pins/${cidOf("nobody has this")}?name=wish`, undefined, token);
  await signIn(page, peer);
  await expect(page.getByRole("main")).toContainText("1 other pin has never arrived");
  await expect(title(page)).not.toContainText("not safe");
  await expect(link(page, "With no copy")).toBeHidden();
  await link(page, "Never arrived").click();
  await expect(page.locator("tbody a")).toHaveText(["wish", "acme"]);
  await button(page, "Sign out").click();
  await signIn(page, peer, "pins", token);
  await expect(row(page, "wish")).toContainText(/public .*network/);
  await link(page, "wish").click();
  await expect(page.locator(".note")).toContainText(/public .*network/);
});

test("the operator finds pins by their owners, and unpins one with a takedown", async ({ page, peer }) => {
  const [acme, globex, content] = [await peer.tenant("acme"), await peer.tenant("globex"), new Blob(["shared"])];
  const cid = await peer.add("report", {}, content, acme);
  await peer.add("Leak", {}, content, globex);
  await peer.add("logo", {}, undefined, acme);
  await peer.add("own");
  await signIn(page, peer, "pins");
  const names = page.locator("tbody a.name");
  await expect(row(page, "report")).toContainText("globex as Leak");
  for (const status of ["Pinned", "With a single copy", "Any status"]) {
    await page.getByLabel("Status").selectOption(status);
    for (const [search, found] of Object.entries({
      leak: "report",
      logo: "logo",
      glob: "report",
      own: "own",
      [cid]: "report",
    })) {
      await page.getByLabel("Search").fill(search);
      await expect(names).toHaveText([found]);
    }
    // Otherwise the result of the last search would pass for that of the next.
    await page.getByLabel("Search").clear();
    await expect(names).toHaveCount(3);
  }
  await link(page, "Tenants").click();
  await expect(title(page)).toHaveText("Tenants");
  await link(page, "globex").click();
  await link(page, "Show pins").click();
  await expect(names).toHaveText(["Leak"]);
  await names.click();
  await button(page, "Unpin").click();
  await page.getByLabel("Take it down too").check();
  await page.getByLabel("Reason").fill("notice 4");
  await button(page, "Unpin for all").click();
  await expect(page.getByText("This CID is not pinned")).toBeVisible();
  expect(await peer.call("GET", "denied")).toMatchObject([{ cid, reason: "notice 4" }]);
});
