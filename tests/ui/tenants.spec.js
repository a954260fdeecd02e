import { execSync } from "node:child_process";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { expect } from "@playwright/test";
import { BINARIES, cidOf } from "./cluster.js";
import { button, copyable, goTo, link, row, signIn, test, title } from "./fixtures.js";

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
    "Sites",
    "Usage",
    "Tokens",
    "Audit",
  ]);
  await expect(page.getByRole("main")).toContainText("7.2 kB of 10 kB");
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
  await expect(page.getByRole("main")).toContainText("4.1 kB of 10 kB");
  expect(await peer.call("GET", "allocations", undefined, other)).toHaveLength(1);
  await button(page, "Undo").click();
  await expect(page.getByRole("main")).toContainText("7.2 kB of 10 kB");

  await link(page, "Usage").click();
  const saved = page.waitForEvent("download");
  await button(page, "Download as CSV").click();
  expect(readFileSync(await (await saved).path(), "utf8")).toMatch(/^tenant,day,.*\r\n(acme,[-\d]+,\d+,\d+,\d+\r\n)+$/);
  await goTo(page, "Tokens");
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
  const shared = new URL(await copyable(page, "Link"));
  expect([shared.origin === peer.url, shared.pathname]).toEqual([false, `/ipfs/${cidOf(PAGE)}`]);
  expect(await (await fetch(shared)).text()).toBe(PAGE);
});

test("the operator makes, limits, suspends and removes a tenant", async ({ page, peer }) => {
  await signIn(page, peer, "tenants");
  await button(page, "Create a tenant").click();
  await page.getByLabel("Name").fill("ann@example.org");
  await page.getByLabel("Storage").fill("0.5GiB");
  await button(page, "Create").click();
  await expect(title(page)).toHaveText("ann@example.org");
  await button(page, "Create a token").click();
  await page.getByLabel("Name").fill("ci");
  await page.getByRole("checkbox", { name: /^pin / }).check();
  await button(page, "Create").click();
  const token = await copyable(page, "Token");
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

test("a phone's first screen shows files, each with its type, share and download", async ({ page, peer }) => {
  const [token, form] = [await peer.tenant("acme", { max_bytes: 400e6 }), new FormData()];
  form.append("file", new Blob([PAGE]), "site%2Findex.html");
  await peer.call("POST", "add?name=site", form, token);
  for (const name of ["cat.jpg", "report.pdf"]) await peer.add(name, {}, new Blob([name]), token);
  await page.setViewportSize({ width: 360, height: 640 });
  await signIn(page, peer, "", token);
  await expect(page.getByRole("main")).toContainText("of 400 MB");
  await expect(button(page, "Upload")).toBeInViewport();
  for (const [name, type] of Object.entries({ site: "folder", "cat.jpg": "image", "report.pdf": "document" }))
    await expect(row(page, name).getByRole("img", { name: type })).toBeInViewport({ ratio: 1 });

  for (const [name, filename] of Object.entries({ "cat.jpg": "cat.jpg", site: "site.tar" })) {
    const saved = page.waitForEvent("download");
    await button(page, `Download ${name}`).click();
    expect((await saved).suggestedFilename()).toBe(filename);
  }
  await button(page, "Share cat.jpg").click();
  expect(await (await fetch(await copyable(page, "Link"))).text()).toBe("cat.jpg");
});

test("a new token comes with the endpoint and a line that works when pasted", async ({ page, peer }, info) => {
  mkdirSync(info.outputPath("public"));
  for (const path of ["photo.jpg", "public/index.html"]) writeFileSync(info.outputPath(path), path);
  await signIn(page, peer, "tokens", await peer.tenant("acme"));
  for (const [scope, label, output] of /** @type {const} */ ([
    ["pin", "Upload a file", '"cid"'],
    ["read", "List the pins", "photo.jpg"],
    ["publish", "Publish a folder", "k51"],
  ])) {
    await button(page, "Create a token").click();
    await page.getByLabel("Name").fill(scope);
    await page.locator(`[name=${scope}]`).check();
    if (scope === "publish") await page.getByLabel("Site to publish").fill("blog");
    await button(page, "Create").click();
    expect(await copyable(page, "API endpoint")).toBe(peer.url);
    const env = { PATH: `${BINARIES}:${process.env.PATH}` };
    expect(String(execSync(await copyable(page, label), { cwd: info.outputPath(), env, stdio: "pipe" }))).toContain(
      output,
    );
    await button(page, "Done").click();
  }
});
