import { once } from "node:events";
import { createServer, request } from "node:http";
import { expect } from "@playwright/test";
import { PASSWORD, USER } from "./cluster.js";
import { button, copyable, file, goTo, HOSTILE, link, row, SHOWN, signIn, test, title } from "./fixtures.js";

test("signs in and out by keyboard, and says when the password is wrong", async ({ page, peer }) => {
  const response = await page.goto(`${peer.url}/ui/`);
  expect(response?.headers()["content-security-policy"]).toContain("default-src 'none'");
  await page.getByLabel("User").focus();
  await page.keyboard.type(USER);
  await page.keyboard.press("Tab");
  await page.keyboard.type("wrong\n");
  await expect(page.getByRole("alert")).toHaveText("The user or the password is wrong.");
  await page.keyboard.press("Control+A");
  await page.keyboard.type(`${PASSWORD}\n`);
  await expect(title(page)).toHaveText("Nothing is pinned yet");

  await link(page, "Pins").press("Enter");
  await expect(page.getByText("No pins yet")).toBeVisible();
  await expect(page.getByRole("main")).toBeFocused();
  for (const key of ["Tab", "Enter"]) await page.keyboard.press(key);
  await expect(page.getByLabel("CID or IPFS path")).toBeFocused();
  await page.keyboard.press("Escape");
  await expect(button(page, "Pin a CID")).toBeFocused();

  await page.reload();
  // The page moves the focus after its first render, and would take it from the button.
  await expect(page.getByRole("main")).toBeFocused();
  await button(page, "Sign out").press("Enter");
  await page.reload();
  await expect(button(page, "Sign in")).toBeVisible();
});

test("needs no sign-in if the API has no password", async ({ page, cluster }) => {
  cluster.settings = {};
  await page.goto(`${(await cluster.grow("open")).url}/ui/#/tokens`);
  await expect(page.getByText("This API has no password")).toBeVisible();
  await expect(button(page, "Sign out")).toBeHidden();
});

test("a token sees only what it may do, is named in the audit log, and ends when revoked", async ({
  page,
  peer,
  context,
}) => {
  const cid = await peer.add(HOSTILE);
  await signIn(page, peer, "tokens");
  await button(page, "Create a token").click();
  await page.getByLabel("Name").fill("ci@build");
  await page.getByRole("checkbox", { name: /^pin/ }).check();
  await button(page, "Create").click();
  const token = await copyable(page, "Token");
  await button(page, "Done").click();
  await expect(row(page, "ci@build")).toContainText("in 90 days");

  const guest = await context.newPage();
  await signIn(guest, peer, `pins/${cid}`, token);
  await expect(guest.getByRole("navigation").getByRole("link")).toHaveText([
    "Overview",
    "Peers",
    "Pins",
    "Sites",
    "Tenants",
  ]);
  await button(guest, "Edit").click();
  await expect(button(guest, "Unpin")).toBeHidden();
  await guest.getByLabel("Expires").fill("2099-01-01T00:00");
  await button(guest, "Save").click();
  await expect(guest.getByRole("alert")).toContainText("unpin");
  await guest.getByLabel("Expires").fill("");
  await guest.getByLabel("Name").fill("renamed");
  await button(guest, "Save").click();
  await expect(title(guest)).toHaveText("renamed");
  await goTo(guest, "Peers");
  await expect(row(guest, "alpha")).toBeVisible();
  await expect(guest.getByRole("main").getByRole("button")).toHaveCount(0);

  await goTo(page, "Audit");
  await expect(row(page, SHOWN)).toContainText(USER);
  await page.getByLabel("Search").fill("ci@build");
  await page.keyboard.press("Enter");
  await expect(row(page, SHOWN)).toBeHidden();
  await expect(row(page, "renamed")).toContainText("ci@build (token)");

  await link(page, "Tokens").click();
  await button(page, "Revoke").click();
  await button(page, "Revoke token").click();
  await expect(page.getByText("No tokens yet")).toBeVisible();
  await expect(guest.getByText("no longer accepted")).toBeVisible();
});

test("a token that may only pin gets only the view Upload", async ({ page, peer }) => {
  const [{ token }] = await peer.call("POST", "tokens/uploader?scope=pin");
  await signIn(page, peer, "", token);
  await expect(title(page)).toHaveText("Upload");
  await expect(page.getByRole("navigation").getByRole("link")).toHaveText(["Upload"]);
  await page.getByLabel("Choose files").setInputFiles(file("a.txt", 3));
  await button(page, "Start upload").click();
  await button(page, "Share a.txt").click();
  expect(await copyable(page, "CID")).toMatch(/^Qm/);
});

test("works behind a proxy that knows its users by a cookie", async ({ page, peer }) => {
  const proxy = createServer((asked, answer) => {
    if (asked.url === "/enter") return answer.writeHead(302, { "Set-Cookie": "user=ann", Location: "/" }).end();
    if (asked.url === "/login") return answer.end("Who are you?");
    if (asked.headers.cookie !== "user=ann") return answer.writeHead(302, { Location: "/login" }).end();
    const passed = request(`${peer.url}${asked.url}`, { method: asked.method, headers: asked.headers }, (reply) =>
      reply.pipe(answer.writeHead(reply.statusCode ?? 502, reply.headers)),
    );
    return asked.pipe(passed.on("error", () => answer.destroy()));
  }).listen(0, "127.0.0.1");
  await once(proxy, "listening");
  try {
    await page.goto(`http://127.0.0.1:${/** @type {import("node:net").AddressInfo} */ (proxy.address()).port}/enter`);
    await page.getByLabel("User").fill(USER);
    await page.getByLabel("Password").fill(PASSWORD);
    await page.keyboard.press("Enter");
    await expect(title(page)).toHaveText("Nothing is pinned yet");
    await page.context().clearCookies();
    await button(page, "Pause repairs").click();
    await expect(page.getByRole("status").filter({ hasText: "Dismiss" })).toContainText("Reload the page");
  } finally {
    proxy.close().closeAllConnections();
  }
});
