// A site of peers, and what its loss would cost.

import { object } from "../lib/api.js";
import { bytes, count } from "../lib/format.js";
import { useLoad } from "../lib/load.js";
import { badge, foreign, hint, loaded } from "../parts/basics.js";
import { closable, DialogButton } from "../parts/dialog.js";
import { h } from "../vendor/preact.js";

/** @import { Children, Health, Loss } from "../lib/types.js" */

/** @param {Health} health */
function outcome({ without, no_copy, not_known }) {
  if (!without) throw new Error("The peer does not say what a loss would cost.");
  const lost = without.pins + without.single_site_pins;
  const size = without.bytes ? `, with about ${bytes(without.bytes)}` : "";
  const [tone, text] = lost
    ? ["bad", `${count(lost, "pin")} would be lost${size}.`]
    : not_known || no_copy
      ? ["warn", "No further pin is known to be lost."]
      : ["good", "Every pin would keep a copy."];
  return [
    h("p", { class: `note ${tone}` }, text),
    without.single_site_pins > 0 &&
      hint(`${count(without.single_site_pins, "of them asks", "of them ask")} for one copy, or for one site.`),
    no_copy > 0 && hint(`${count(no_copy, "pin has", "pins have")} no living copy already.`),
    not_known && hint(`The figures may be incomplete: ${not_known}.`),
  ];
}

/** @param {{loss: Loss, close: () => void}} props */
function SupposedLoss({ loss, close }) {
  const query = { without: loss.peers.join(",") };
  const health = useLoad(
    "",
    0,
    (signal) => /** @type {Promise<Health>} */ (object("GET", "health/content", { query, signal })),
  );
  return closable(
    close,
    hint(`This supposes that its ${count(loss.peers.length, "peer is", "peers are")} destroyed. It changes nothing.`),
    loaded(health, outcome),
  );
}

/** @param {{site: string, loss?: Loss, children?: Children}} props */
export function SiteCard({ site, loss, children }) {
  const title = site ? `Site ${site}` : "Without a site";
  const actions =
    loss &&
    h(
      "div",
      { class: "actions" },
      loss.pins > 0 && badge({ label: `Has all copies of ${count(loss.pins, "pin")}`, tone: "warn" }),
      h(DialogButton, {
        label: "Try its loss",
        title: `Without ${site}`,
        content: (close) => h(SupposedLoss, { loss, close }),
      }),
    );
  return h(
    "section",
    { class: "card", "aria-label": title },
    h("div", { class: "heading" }, h("h2", null, foreign(title)), actions),
    children,
  );
}
