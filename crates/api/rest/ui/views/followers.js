// What the followers hold, and what the spot checks have found.

import { bytes, count, isTime, number } from "../lib/format.js";
import { badge, card, facts, foreign, hint, identifier, pinLink, table, warning, when } from "../parts/basics.js";
import { h } from "../vendor/preact.js";

/** @import { Follower, Followers, Tone } from "../lib/types.js" */

/** @type {Record<Follower["check"], {label: string, tone: Tone}>} */
const RESULTS = {
  failed: { label: "Failed", tone: "bad" },
  unanswered: { label: "Unanswered", tone: "warn" },
  passed: { label: "Passed", tone: "good" },
  unchecked: { label: "Unchecked", tone: "plain" },
};

const COPIES = ["No copy", "1 copy", "2 copies", "3 or more"];

/** @param {Follower} follower */
const urgency = ({ check }) => Object.keys(RESULTS).indexOf(check);

/** @param {Followers} report @param {number} dependent the pins that need untrusted peers for their minimum */
export function followersCard({ open, coverage, estimated, followers, roots }, dependent) {
  if (followers.length === 0) return open && card("Followers", hint("The cluster is open, and nobody follows it yet."));
  const total = coverage.reduce((sum, pins) => sum + pins, 0);
  /** @param {number} pins */
  const part = (pins) => `${count(pins, "pin")} (${number(Math.round((1000 * pins) / (total || 1)) / 10)} %)`;
  const sorted = followers.toSorted((a, b) => urgency(a) - urgency(b) || a.peername.localeCompare(b.peername));
  return card(
    "Followers",
    dependent > 0 && warning(`Untrusted peers hold copies that ${count(dependent, "pin")} cannot do without.`),
    hint(`Copies on the followers that are online and have failed no check${estimated ? ", from a sample" : ""}:`),
    facts(COPIES.map((label, copies) => [label, part(coverage[copies] ?? 0)])),
    roots &&
      table(roots, ({ cid }) => cid, {
        "Sharded root": pinLink,
        "On followers": (root) =>
          `${root.estimated ? "About " : ""}${number(root.held)} of ${count(root.shards, "shard")}`,
      }),
    table(sorted, ({ peer }) => peer, {
      Follower: ({ peer, peername }) => [h("strong", { class: "name" }, foreign(peername)), identifier(peer)],
      Share: ({ share }) =>
        share ? `${part(share.pins)}, ${bytes(share.bytes)}${share.limit ? ` of ${bytes(share.limit)}` : ""}` : "–",
      "Last contact": ({ online, last_contact }) => [online ? "" : "Offline, ", when(last_contact)],
      "Spot check": ({ check, detail, checked_at }) => [
        badge(RESULTS[check]),
        " ",
        isTime(checked_at) && when(checked_at),
        detail && h("p", { class: "detail" }, foreign(detail)),
      ],
    }),
    hint("A check proves that a follower can send a block, not that it stores it: it may fetch it from elsewhere."),
  );
}
