// Where the shards of a root lie: a row for each peer, and a column for each shard.

import { list } from "../lib/api.js";
import { useApp } from "../lib/context.js";
import { bytes, copies, count, number } from "../lib/format.js";
import { useLoad } from "../lib/load.js";
import { card, foreign, hint, loaded, table, warning } from "../parts/basics.js";
import { byName, peerName } from "../parts/cluster.js";
import { h } from "../vendor/preact.js";

/** @import { PinStatus, Shard, ShardSummary } from "../lib/types.js" */

/** More columns would be thinner than a pixel. */
const DRAWN = 600;

/** @param {Shard[]} shards @param {string} peer @param {string} label */
function strip(shards, peer, label) {
  const gap = shards.length > 100 ? 0 : 0.08;
  const cells = shards.map(({ cid, kind, size, holders, pinned }, place) => {
    const has = pinned.includes(peer);
    if (!has && !holders.includes(peer)) return null;
    // A missing copy differs in its height too, for those who cannot tell the colours apart.
    const shape = { x: place + gap, width: 1 - 2 * gap, y: has ? 0 : 0.6, height: has ? 1 : 0.4 };
    const title = `${kind}, ${bytes(size)}, ${copies(pinned.length)}: ${cid}`;
    return h("rect", { key: cid, class: has ? "good" : "bad", ...shape }, h("title", null, title));
  });
  const frame = { viewBox: `0 0 ${shards.length || 1} 1`, preserveAspectRatio: "none" };
  return h("svg", { class: "strip", role: "img", "aria-label": label, ...frame }, cells);
}

/** @param {ShardSummary} summary */
function verdict({ splitting, total, complete, fewest_copies }) {
  if (splitting) return hint(`The content is being cut: ${count(total, "shard")} so far.`);
  if (complete === total) return hint(`${count(total, "shard")}, each with at least ${copies(fewest_copies)}.`);
  return warning(`${number(total - complete)} of ${count(total, "shard")} have fewer copies than the minimum.`);
}

/** @param {{status: PinStatus, summary: ShardSummary}} props */
export function ShardMap({ status, summary }) {
  const read = useLoad(status.cid, useApp().tick, (signal) => list(`shards/${status.cid}`, { signal }, DRAWN));
  const holders = Object.entries(summary.by_peer)
    .map(([peer, shards]) => ({ peer, shards, peername: status.peer_map?.[peer]?.peername ?? "" }))
    .sort(byName);
  return card(
    "Shards",
    verdict(summary),
    loaded(read, ({ items }) =>
      h(
        "div",
        { class: "shards" },
        table(holders, ({ peer }) => peer, {
          Peer: (holder) => h("strong", { class: "name" }, foreign(peerName(holder))),
          Holds: ({ peer, shards }) => `${count(shards, "shard")}, ${bytes(status.peer_map?.[peer]?.size ?? 0)}`,
          Which: (holder) => strip(items, holder.peer, `The shards on ${peerName(holder)}`),
        }),
      ),
    ),
    hint(`A low red bar is a copy that is missing.${summary.total > DRAWN ? ` The first ${DRAWN} are drawn.` : ""}`),
  );
}
