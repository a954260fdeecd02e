import { readFileSync } from "node:fs";
import { expect } from "@playwright/test";
import { cidOf } from "./cluster.js";
import { button, link, row, signIn, test, title } from "./fixtures.js";

const PAGE = `<h1>Hello</h1><script>parent.document.title = "taken"</script>`;
const PICTURE = `<svg xmlns="http://www.w3.org/2000/svg" width="30" height="20" onload="alert(1)"><rect width="9" height="9"/></svg>`;

test("a tenant finds, sorts and unpins its own pins, and sees its quota", async ({ page, peer }) => {
  const [token, other] = [await peer.tenant("acme", { max_bytes: 10_000, max_pins: 9 }), await peer.tenant("globex")];
  const sized = (/** @type {number} */ size) => new Blob(["x".repeat(size)]);
  await peer.add("Quarterly Report 2026.pdf", {}, sized(2048), token);
  await peer.add("archive", {}, sized(4096), token);
  await peer.add("notes", {}, sized(1024), token);
  await peer.add("their report", {}, sized(2048), other);
  await signIn(page, peer, "", token);
  await expect(page.getByRole("navigation", { name: "Views" }).getByRole("link")).toHaveText([
    "Pins",
    "Add",
    "Sites",
    "Usage",
    "Tokens",
    "Audit",
  ]);
  await expect(page.getByRole("main")).toContainText("7 KiB of 9.8 KiB");
  const names = page.locator("tbody a");
  await page.getByLabel("Order").selectOption("Largest first");
  await expect(names).toHaveText(["archive", "Quarterly Report 2026.pdf", "notes"]);
  await expect(row(page, "archive")).toContainText("4 KiB");
  await page.getByLabel("Order").selectOption("By name");
  await expect(names).toHaveText(["archive", "notes", "Quarterly Report 2026.pdf"]);
  await page.getByLabel("Select notes").check();
  await page.getByLabel("Search").fill("report");
  await expect(names).toHaveText(["Quarterly Report 2026.pdf"]);
  await expect(row(page, "Report")).toContainText("2 KiB");
  await page.getByLabel("Select this page").check();
  await expect(page.getByText("2 pins selected")).toBeVisible();
  await button(page, "Unpin selected").click();
  await expect(page.getByRole("main")).toContainText("4 KiB of 9.8 KiB");
  expect(await peer.call("GET", "allocations", undefined, other)).toHaveLength(1);
  await button(page, "Undo").click();
  await expect(page.getByRole("main")).toContainText("7 KiB of 9.8 KiB");

  await link(page, "Add").click();
  await page
    .getByLabel("Choose files")
    .setInputFiles({ name: "big", mimeType: "text/plain", buffer: Buffer.alloc(5000) });
  await button(page, "Add and pin").click();
  await expect(page.getByRole("status")).toContainText("over the quota: the limit is 9.8 KiB, 7 KiB are in use");

  await link(page, "Usage").click();
  const saved = page.waitForEvent("download");
  await button(page, "Download as CSV").click();
  expect(readFileSync(await (await saved).path(), "utf8")).toMatch(/^tenant,day,.*\r\n(acme,[-\d]+,\d+,\d+,\d+\r\n)+$/);
  await link(page, "Tokens").click();
  await expect(row(page, "console")).toHaveText(/(just now|ago).*(just now|ago).*never/);
});

test("a folder is browsed, and its files are previewed outside the origin, downloaded and shared", async ({
  page,
  peer,
}) => {
  const [token, form] = [await peer.tenant("acme"), new FormData()];
  form.append("file", new Blob([PAGE]), encodeURIComponent("site/docs/a page #1.html"));
  form.append("file", new Blob([PICTURE]), encodeURIComponent("site/logo.svg"));
  await peer.call("POST", "add?name=site&cid-version=1", form, token);
  await signIn(page, peer, "pins", token);
  await link(page, "site").click();
  await link(page, "logo.svg").click();
  const frame = page.getByTitle("Preview");
  await expect(frame).toHaveAttribute("sandbox", "");
  await expect(frame.contentFrame().locator("img")).toHaveJSProperty("naturalWidth", 30);
  await page.goBack();
  await link(page, "docs").click();
  await link(page, "a page #1.html").click();
  await expect(frame.contentFrame().locator("pre")).toHaveText(PAGE);
  await expect(page).toHaveTitle(/^Pins/);

  const saved = page.waitForEvent("download");
  await button(page, "Download").click();
  expect((await saved).suggestedFilename()).toBe("a page #1.html");
  expect(readFileSync(await (await saved).path(), "utf8")).toBe(PAGE);
  await button(page, "Share").click();
  const shared = new URL(await page.getByRole("dialog").locator("code").innerText());
  expect([shared.origin === peer.url, shared.pathname]).toEqual([false, `/ipfs/${cidOf(PAGE)}`]);
  expect(await (await fetch(shared)).text()).toBe(PAGE);
});

test("the operator makes, limits, suspends and removes a tenant", async ({ page, peer }) => {
  await signIn(page, peer, "tenants");
  await button(page, "Create a tenant").click();
  await page.getByLabel("Name").fill("ann@example.org");
  await page.getByLabel("Storage in GiB").fill("0.5");
  await button(page, "Create").click();
  await expect(title(page)).toHaveText("ann@example.org");
  await button(page, "Create a token").click();
  await page.getByLabel("Name").fill("ci");
  await page.getByRole("checkbox", { name: /^pin / }).check();
  await button(page, "Create").click();
  const token = await page.getByRole("dialog").locator("code").innerText();
  await button(page, "Done").click();
  await peer.add("hers", {}, undefined, token);
  await expect(page.getByRole("main")).toContainText("1,000 B of 512 MiB");

  await button(page, "Edit").click();
  await page.getByLabel("Pins", { exact: true }).fill("1");
  await button(page, "Save").click();
  await expect(page.getByText("The quota is used up")).toBeVisible();
  expect(await peer.call("GET", "tenants")).toMatchObject([{ max_bytes: 1 << 29, max_pins: 1 }]);
  await button(page, "Suspend").click();
  await expect(button(page, "Resume")).toBeVisible();
  await expect(peer.call("GET", "allocations", undefined, token)).rejects.toThrow(/suspended/);

  await button(page, "Remove").click();
  await button(page, "Remove tenant").click();
  await expect(page.getByRole("alert")).toContainText("it has 1 pin");
  await page.getByLabel("Unpin its 1 pin").check();
  await button(page, "Remove tenant").click();
  await expect(page.getByText("No tenants yet")).toBeVisible();
  await expect.poll(() => peer.call("GET", "allocations")).toEqual([]);
});
