// Is my content safe?

import { object, request } from "../lib/api.js";
import { useApp } from "../lib/context.js";
import { bytes, copies, count, number } from "../lib/format.js";
import { useLoad } from "../lib/load.js";
import { readPage } from "../lib/pin-pages.js";
import { card, empty, facts, foreign, hint, icon, loaded, pinLink, table, warning, when } from "../parts/basics.js";
import { byName, fill, peerBadge, peerName, problemList } from "../parts/cluster.js";
import { Action } from "../parts/forms.js";
import { h } from "../vendor/preact.js";

/** @import { Health, Tone, Totals } from "../lib/types.js" */

const NEWEST_PINS = 4;

/** @param {Health} health @returns {{tone: Tone, title: string, reason: string}} */
function judge({ safe, not_known, survives_losses, at_factor, below_factor, below_minimum, single_copy }) {
  if (not_known && !below_minimum)
    return { tone: "warn", title: "It is not known whether your content is safe", reason: `The cause: ${not_known}.` };
  if (!safe) {
    const reason = below_minimum
      ? `${count(below_minimum, "pin has", "pins have")} fewer living copies than the minimum. New pins count until their content has arrived.`
      : "See the problems below.";
    return { tone: "bad", title: "Your content is not safe", reason };
  }
  const survives = survives_losses
    ? `It survives the loss of ${count(survives_losses, "peer", "peers")}.`
    : `It survives the loss of 0 peers: ${count(single_copy, "pin has", "pins have")} a single copy.`;
  if (below_factor) {
    const reason = `Every pin has its minimum, but ${count(below_factor, "pin is", "pins are")} below the replication factor. ${survives}`;
    return { tone: "warn", title: "Your content is safe, but copies are missing", reason };
  }
  if (!at_factor)
    return {
      tone: "plain",
      title: "Nothing is pinned yet",
      reason: "Add files or pin a CID, and the cluster will keep copies of them.",
    };
  const reason = `${at_factor === 1 ? "The only pin has all its" : `All ${number(at_factor)} pins have all their`} copies. ${survives}`;
  return survives_losses
    ? { tone: "good", title: "Your content is safe", reason }
    : { tone: "warn", title: "One lost peer can lose content", reason };
}

/** @param {Health} health */
function verdict(health) {
  const { tone, title, reason } = judge(health);
  const peers = (health.peers ?? []).filter(({ retired }) => !retired);
  const up = `${peers.filter((peer) => peer.up).length} of ${count(peers.length, "peer is", "peers are")} up.`;
  return h(
    "section",
    { class: `verdict ${tone}` },
    icon(tone === "good" ? "good" : tone === "plain" ? "pins" : "warn"),
    h("div", null, h("h1", { "aria-live": "polite" }, title), h("p", null, `${reason} ${up}`)),
  );
}

/** @param {Health} health */
function figures(health) {
  /** @type {[string, number, Tone][]} */
  const all = [
    ["Fully replicated", health.at_factor, "good"],
    ["Under-replicated", health.below_factor, "warn"],
    ["Below their minimum", health.below_minimum, "bad"],
    ["With a single copy", health.single_copy, "warn"],
    ["With no copy", health.no_copy, "bad"],
    ["Stuck", health.stuck, "bad"],
  ];
  const tiles = all.map(([label, value, tone]) =>
    h("div", { class: value ? tone : "plain" }, h("dt", null, label), h("dd", null, number(value))),
  );
  return h("dl", { class: "figures" }, tiles);
}

/** @param {{health: Health}} props */
function Moving({ health }) {
  const { tick, may } = useApp();
  const totals = useLoad("", tick, (signal) => /** @type {Promise<Totals>} */ (object("GET", "totals", { signal })));
  const { pinning = 0, pin_queued = 0, pin_error = 0 } = totals.data?.statuses ?? {};
  const { moving_copies, moving_bytes, paused, rebalancing } = health;
  async function toggle() {
    await request("POST", paused ? "repair/resume" : "repair/pause");
    return { text: paused ? "Repairs go on." : "Repairs are paused." };
  }
  return card(
    "What is moving",
    paused && warning("Repairs are paused. Nothing is healed, drained or rebalanced."),
    facts([
      ["Between peers", moving_copies ? `${copies(moving_copies)}, ${bytes(moving_bytes)}` : "Nothing"],
      ["Rebalance", rebalancing ? "Running" : "Not running"],
      [
        "On this peer",
        totals.data ? `${number(pinning)} pinning, ${number(pin_queued)} queued, ${number(pin_error)} failed` : "…",
      ],
    ]),
    may("admin") &&
      h("div", { class: "actions" }, h(Action, { label: paused ? "Resume repairs" : "Pause repairs", run: toggle })),
  );
}

function NewestPins() {
  const { tick, may } = useApp();
  const page = useLoad("", tick, (signal) => readPage({ search: "", filter: "", cursor: "" }, signal));
  const add = may("pin") && h("a", { class: "button primary", href: "#/add" }, "Add files");
  return card(
    "Newest pins",
    loaded(page, ({ rows }) =>
      rows.length
        ? h(
            "ul",
            { class: "rows" },
            rows.slice(0, NEWEST_PINS).map((row) => h("li", { key: row.cid }, pinLink(row), when(row.created))),
          )
        : empty("No pins yet", "What you add or pin appears here.", add),
    ),
  );
}

export function Overview() {
  return loaded(useApp().health, (health) => {
    const problems = problemList(health.problems);
    const peers = (health.peers ?? []).toSorted(byName);
    return [
      verdict(health),
      figures(health),
      problems && card("Problems", problems),
      card(
        "Peers",
        table(peers, ({ peer }) => peer, {
          Peer: (peer) => h("strong", { class: "name" }, foreign(peerName(peer))),
          State: peerBadge,
          Pins: ({ pins }) => number(pins),
          Fill: (peer) => fill(peer),
        }),
        peers.length === 1 &&
          hint(["One peer can keep only one copy. Invite another under ", h("a", { href: "#/peers" }, "Peers"), "."]),
      ),
      h("div", { class: "columns" }, h(Moving, { health }), h(NewestPins, null)),
    ];
  });
}
