// Is my content safe?

import { object, request } from "../lib/api.js";
import { useApp } from "../lib/context.js";
import { bytes, copies, count, number } from "../lib/format.js";
import { useLoad } from "../lib/load.js";
import { FIGURES, readPage } from "../lib/pin-pages.js";
import { linkTo } from "../lib/route.js";
import { judge } from "../lib/verdict.js";
import { card, empty, facts, foreign, hint, icon, loaded, pinLink, table, warning, when } from "../parts/basics.js";
import { CertificateState, isFailing, useCertificates } from "../parts/certificates.js";
import { byName, fill, peerBadge, peerName, problemList, siteOf } from "../parts/cluster.js";
import { Action } from "../parts/forms.js";
import { h } from "../vendor/preact.js";
import { UploadButton } from "./upload.js";

/** @import { Certificate, Health, Tone, Totals } from "../lib/types.js" */

const NEWEST_PINS = 4;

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
  /** @type {[keyof typeof FIGURES, Tone][]} */
  const all = [
    ["at_factor", "good"],
    ["below_factor", "warn"],
    ["below_minimum", "bad"],
    ["single_copy", "warn"],
    ["no_copy", "bad"],
    ["stuck", "bad"],
    ["never_arrived", "busy"],
  ];
  if (health.misplaced) all.push(["misplaced", health.against_policy ? "bad" : "warn"]);
  const tiles = all.map(([filter, tone]) =>
    h(
      "div",
      { class: health[filter] ? tone : "plain" },
      h("dt", null, health[filter] ? h("a", { href: linkTo("pins", { filter }) }, FIGURES[filter]) : FIGURES[filter]),
      h("dd", null, number(health[filter])),
    ),
  );
  return h("dl", { class: "figures" }, tiles);
}

/** @param {{health: Health}} props */
function Moving({ health }) {
  const { tick, may } = useApp();
  const totals = useLoad("", tick, (signal) => /** @type {Promise<Totals>} */ (object("GET", "totals", { signal })));
  const { pinning = 0, pin_queued = 0, pin_error = 0 } = totals.data?.statuses ?? {};
  const unit = totals.data?.types?.["meta-pin"] ? " (whole pins and shards)" : "";
  const work = `${number(pinning)} pinning, ${number(pin_queued)} queued, ${number(pin_error)} failed${unit}`;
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
      ["On this peer", totals.data ? work : "…"],
    ]),
    may("admin") &&
      h("div", { class: "actions" }, h(Action, { label: paused ? "Resume repairs" : "Pause repairs", run: toggle })),
  );
}

function NewestPins() {
  const { tick, may } = useApp();
  const page = useLoad("", tick, (signal) =>
    readPage({ search: "", filter: "", tenant: "", order: "newest", isTenant: false }, "", signal),
  );
  const add = may("pin") && h(UploadButton, null);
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

/** @param {Certificate[]} certificates */
const certificateTable = (certificates) =>
  table(certificates, ({ name }) => name, {
    Domain: ({ name }) => h("strong", null, name),
    Certificate: (certificate) =>
      h(CertificateState, { certificate, retry: () => request("POST", "certificates/retry") }),
  });

export function Overview() {
  const certificates = useCertificates();
  const { failing, others } = Object.groupBy(certificates.data ?? [], (each) =>
    isFailing(each) ? "failing" : "others",
  );
  return loaded(useApp().health, (health) => {
    const problems = problemList(health.problems);
    const peers = (health.peers ?? []).toSorted(byName);
    return [
      verdict(health),
      figures(health),
      (problems || failing) && card("Problems", problems, failing && certificateTable(failing)),
      card(
        "Peers",
        table(peers, ({ peer }) => peer, {
          Peer: (peer) => h("strong", { class: "name" }, foreign(peerName(peer))),
          ...(health.sites.length > 0 && { Site: (peer) => foreign(siteOf(peer) || "–") }),
          State: peerBadge,
          Pins: ({ pins }) => number(pins),
          Fill: (peer) => fill(peer),
        }),
        peers.some(({ up, retired }) => !up && !retired) &&
          hint(["If a peer is gone for good, retire it under ", h("a", { href: "#/peers" }, "Peers"), "."]),
        peers.length === 1 &&
          hint(["One peer can keep only one copy. Invite another under ", h("a", { href: "#/peers" }, "Peers"), "."]),
      ),
      h("div", { class: "columns" }, h(Moving, { health }), h(NewestPins, null)),
      (others || certificates.error) &&
        card(
          "Certificates",
          loaded(certificates, () => others && certificateTable(others)),
        ),
    ];
  });
}
