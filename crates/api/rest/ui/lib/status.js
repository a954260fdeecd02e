// What the statuses of a pin mean to an operator.

/** @import { PinStatus, Tone } from "./types.js" */
/** @typedef {{label: string, tone: Tone}} State */

/** Ordered by urgency: the first that any peer reports stands for the pin. @type {Map<string, State>} */
const STATES = new Map([
  ["pin_error", { label: "Pin failed", tone: "bad" }],
  ["unpin_error", { label: "Unpin failed", tone: "bad" }],
  ["unexpectedly_unpinned", { label: "Copy missing", tone: "bad" }],
  ["cluster_error", { label: "Peer silent", tone: "warn" }],
  ["pinning", { label: "Pinning", tone: "busy" }],
  ["pin_queued", { label: "Queued", tone: "busy" }],
  ["pinned", { label: "Pinned", tone: "good" }],
  ["unpinning", { label: "Unpinning", tone: "busy" }],
  ["unpin_queued", { label: "Queued to unpin", tone: "busy" }],
  ["sharded", { label: "Sharded", tone: "plain" }],
  ["unpinned", { label: "Unpinned", tone: "plain" }],
  ["remote", { label: "On other peers", tone: "plain" }],
]);

/** @type {State} */
export const TAKEN_DOWN = { label: "Taken down", tone: "bad" };

/** @param {string} status @returns {State} */
export const stateOf = (status) => STATES.get(status) ?? { label: "Unknown", tone: "plain" };

/** @param {PinStatus} pin */
export function summarize(pin) {
  const statuses = Object.values(pin.peer_map ?? {}).map((copy) => copy.status);
  const { shards } = pin;
  const holders = statuses.filter((status) => status !== "remote" && status !== "unpinned").length;
  const shardCopies = Object.values(shards?.by_peer ?? {}).reduce((sum, held) => sum + held, 0);
  return {
    state: stateOf([...STATES.keys()].find((status) => statuses.includes(status)) ?? ""),
    error: Object.values(pin.peer_map ?? {}).find((copy) => copy.error)?.error ?? "",
    held: shards ? shards.fewest_copies : statuses.filter((status) => status === "pinned").length,
    wanted: shards ? Math.ceil(shardCopies / (shards.total || 1)) : holders,
  };
}

/** The bytes of the content, once a peer has all of it. @param {PinStatus | undefined} pin */
export const sizeOf = (pin) => pin?.shards?.bytes ?? Object.values(pin?.peer_map ?? {}).find((copy) => copy.size)?.size;
