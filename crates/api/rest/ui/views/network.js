// How each pair of peers is connected.

import { badge, foreign, hint, table } from "../parts/basics.js";
import { peerName } from "../parts/cluster.js";
import { h } from "../vendor/preact.js";

/** @import { Network, NetworkLink, Tone } from "../lib/types.js" */

/** In the order of the table. @type {Record<NetworkLink["path"], {label: string, tone: Tone}>} */
const PATHS = {
  cut: { label: "Cut", tone: "bad" },
  relayed: { label: "Relayed", tone: "busy" },
  unknown: { label: "Unknown", tone: "plain" },
  direct: { label: "Direct", tone: "good" },
};

/** @param {Network} network */
export function networkCard({ peers, links }) {
  if (links.length === 0) return null;
  /** @param {string} id */
  const name = (id) => foreign(peerName(peers.find(({ peer }) => peer === id) ?? { peer: id, peername: "" }));
  const rows = Object.keys(PATHS).flatMap((path) => links.filter((link) => link.path === path));
  return h(
    "section",
    { class: "card", "aria-label": "Network" },
    h("h2", null, "Network"),
    table(rows, ({ from, to }) => from + to, {
      Between: ({ from, to }) => [name(from), " and ", name(to)],
      Path: ({ path, relay }) => [
        badge(PATHS[path]),
        relay && [path === "cut" ? " except for a limited relay at " : " through ", name(relay)],
      ],
      "Round trip": ({ round_trip_ms }) => (round_trip_ms === null ? "–" : `${round_trip_ms.toFixed(1)} ms`),
    }),
    links.some(({ relay }) => relay) &&
      hint(
        "Relayed traffic uses the relay's bandwidth. On either machine, cluster-service doctor names the port to open.",
      ),
  );
}
