import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect } from "@playwright/test";
import { button, copyable, drop, goTo, link, row, signIn, test, title } from "./fixtures.js";

/** @param {string} name @param {Record<string, string>} files */
function folder(name, files) {
  const root = test.info().outputPath(name);
  for (const [path, content] of Object.entries(files)) {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), content);
  }
  return root;
}

/** @param {import("@playwright/test").Locator} anchor */
async function behind(anchor, path = "") {
  const response = await fetch(`${await anchor.getAttribute("href")}/${path}`);
  return response.ok ? response.text() : response.status;
}

test("a site is published, changed, rolled back and removed, by a tenant, its build token and the operator", async ({
  page,
  peer,
}) => {
  const served = (path = "") => behind(link(page, "Open in gateway"), path);
  const current = row(page, "Current");
  const domain = page.getByRole("textbox", { name: "Domain" });
  await signIn(page, peer, "sites", await peer.tenant("acme"));
  await drop(page, folder("bare", { ".env": "secret" }));
  await expect(page.getByRole("alert")).toContainText("nothing to publish");
  await drop(
    page,
    folder("blog", { "index.html": "one", ".env": "secret", ".well-known/a": "proof", ".well-known/.b": "secret" }),
  );
  await button(page, "Publish").click();
  await expect(current).toContainText("Version 1");
  expect(await Promise.all(["", ".well-known/a", ".env", ".well-known/.b"].map(served))).toEqual([
    "one",
    "proof",
    404,
    404,
  ]);

  await goTo(page, "Sites");
  await expect(row(page, "blog")).toContainText("/ipns/k51");
  await page.getByLabel("Choose a folder").setInputFiles(folder("dist", { "index.html": "two" }));
  await page.getByLabel("Name").fill("blog");
  await button(page, "Publish").click();
  await expect(page.getByRole("alert")).toContainText("exists already");
  expect(await behind(link(page, "Open"))).toBe("one");
  await page.getByLabel("Replace its content").check();
  await button(page, "Publish").click();
  await expect(current).toContainText("Version 2");
  expect([await served(), await behind(row(page, "Version 1").getByRole("link"))]).toEqual(["two", "one"]);
  await button(page, "Roll back").click();
  await expect(current).toContainText("restores 1");
  expect(await served()).toBe("one");

  await button(page, "Add a domain").click();
  await domain.fill("blog.invalid");
  await button(page, "Add domain").click();
  await expect(page.getByRole("alert")).toContainText(await page.locator("dialog code").innerText());
  await button(page, "Cancel").click();

  await link(page, "Tokens").click();
  await button(page, "Create a token").click();
  await page.getByLabel("Name").fill("build");
  await page.getByRole("checkbox", { name: /^read/ }).uncheck();
  await page.getByRole("checkbox", { name: /^publish/ }).check();
  await page.getByLabel("Site to publish").fill("blog");
  await button(page, "Create").click();
  const token = await copyable(page, "Token");
  await button(page, "Done").click();
  await expect(row(page, "build")).toContainText("publish:blog");
  await button(page, "Sign out").click();
  await signIn(page, peer, "tokens", token);
  await expect(title(page)).toHaveText("blog");
  const loose = folder("loose", { "index.html": "three", "a.css": "" });
  await drop(page, join(loose, "index.html"), join(loose, "a.css"));
  await button(page, "Publish").click();
  await expect(current).toContainText("by build");
  expect(await served()).toBe("three");
  await expect(page.getByRole("button", { name: /Remove|domain/ })).toHaveCount(0);

  await button(page, "Sign out").click();
  await signIn(page, peer, "sites");
  await row(page, "acme").getByRole("link", { name: "blog" }).click();
  await row(page, "Version 2").getByRole("button").click();
  await expect(current).toContainText("restores 2");
  await button(page, "Undo").click();
  await expect(current).toContainText("restores 4");
  await button(page, "Add a domain").click();
  await domain.fill("https://Blog.invalid/");
  await button(page, "Add domain").click();
  await expect(page.getByRole("dialog")).toContainText('_dnslink.blog.invalid. TXT "dnslink=/ipns/k51');
  await button(page, "Done").click();
  await button(page, "Remove").click();
  await button(page, "Remove domain").click();
  await expect(row(page, "blog.invalid")).toBeHidden();

  await button(page, "Remove site").click();
  await page.getByLabel("Type blog").fill("blob");
  await button(page, "Remove for good").click();
  await expect(page.getByRole("alert")).toContainText("not the name");
  await page.getByLabel("Type blog").fill("blog");
  await button(page, "Remove for good").click();
  await expect(page.getByText("No sites yet")).toBeVisible();
});
