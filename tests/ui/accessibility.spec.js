import { expect } from "@playwright/test";
import axe from "axe-core";
import { button, choose, file, HOSTILE, signIn, test } from "./fixtures.js";

const LOOKS = /** @type {const} */ ([
  ["light", 1200],
  ["dark", 360],
]);

/** @param {import("@playwright/test").Page} page @param {string} what */
async function check(page, what) {
  for (const [colorScheme, width] of LOOKS) {
    await page.emulateMedia({ colorScheme });
    await page.setViewportSize({ width, height: 800 });
    const found = await page.evaluate(async () => {
      const { violations } = await /** @type {typeof axe} */ (Reflect.get(window, "axe")).run({
        resultTypes: ["violations"],
      });
      const faults = violations.map(({ id, nodes }) => `${id}: ${nodes[0]?.html}`);
      return document.documentElement.scrollWidth > innerWidth ? [...faults, "wider than the window"] : faults;
    });
    expect.soft(found, `${what}, ${colorScheme}, ${width} px`).toEqual([]);
  }
}

test("every view passes axe and fits the window, in light and dark, wide and on a phone", async ({ page, peer }) => {
  const cid = await peer.add(HOSTILE + "W".repeat(300), { "meta-note": "W".repeat(300) });
  await peer.call("DELETE", `pins/${await peer.add("gone")}`);
  await peer.call("POST", `tokens/${"w".repeat(64)}?scope=read,pin`);
  const token = await peer.tenant("acme", { max_bytes: 1 << 20, max_pins: 10 });
  await peer.add("own", {}, undefined, token);
  await peer.call("POST", `denied/${await peer.add("denied")}?reason=${"W".repeat(300)}`);
  const site = "W".repeat(64);
  for (const version of [cid, await peer.add("next")])
    await peer.call("POST", `names/${site}/publish?path=/ipfs/${version}`);
  await page.addInitScript(axe.source);
  await page.goto(`${peer.url}/ui/`);
  await expect(button(page, "Sign in")).toBeVisible();
  await check(page, "sign-in");
  await signIn(page, peer);

  /** The view, a text that shows it has loaded, and a button that opens a dialog. @type {[string, string, string?][]} */
  const views = [
    ["", "Newest pins"],
    ["peers", "alpha", "Invite a peer"],
    ["peers", "A policy keeps", "Create a policy"],
    ["pins", "1 of 1", "Pin a CID"],
    [`pins/${cid}`, "History"],
    ["pins/removed", "gone"],
    ["pins", "1 of 1", "Upload"],
    ["pins/takedowns", "WWWW", "Take down a CID"],
    ["sites", "WWWW"],
    [`sites?name=${site}`, "Roll back", "Add a domain"],
    ["tenants", "acme", "Create a tenant"],
    ["tenants?name=acme", "console"],
    ["tokens", "wwww", "Create a token"],
    ["audit", "unpin"],
  ];
  for (const [view, text, dialog] of views) {
    await page.goto(`${peer.url}/ui/#/${view}`);
    await expect(page.getByRole("main")).toContainText(text);
    await expect(page.getByText("Loading…")).toHaveCount(0);
    await check(page, `#/${view}`);
    if (!dialog) continue;
    await button(page, dialog).click();
    await check(page, dialog);
    await page.keyboard.press("Escape");
  }
  await button(page, "Sign out").click();
  await signIn(page, peer, "pins", token);
  await page.getByLabel("Select own").check();
  await check(page, "the pins of a tenant");
  await choose(page, [file("W".repeat(200), 1), file("large", 2e6)]);
  await check(page, "chosen files");
  await button(page, "Upload 1 of 2").click();
  await button(page, "List of uploads").click();
  await check(page, "the upload queue");
});
