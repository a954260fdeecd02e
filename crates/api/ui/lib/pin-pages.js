// Finds one page of pins, at a cost that does not grow with the pinset.

import { hasCode, list, object } from "./api.js";
import { looksLikeCid } from "./format.js";

/** @import { Pin, PinStatus } from "./types.js" */
/** @typedef {{cid: string, name: string, created: string, least: number}} Row */

/** The figures of the overview. Each is also a filter. */
export const FIGURES = {
  at_factor: "Fully replicated",
  below_factor: "Under-replicated",
  below_minimum: "Below their minimum",
  single_copy: "With a single copy",
  no_copy: "With no copy",
  stuck: "Stuck",
};

const PAGE_SIZE = 25;
/** The peer examines a limited number of pins for each request. Rare matches are looked for this long. */
const SEARCH_MS = 1000;

/** @param {Pin | PinStatus} pin @returns {Row} */
function rowOf(pin) {
  const { cid, name } = pin;
  // A filtered status has only the peers that match, so it cannot tell how many copies there are.
  return "peer_map" in pin
    ? { cid, name, created: pin.created, least: 0 }
    : { cid, name, created: pin.timestamp, least: pin.replication_factor_min };
}

/**
 * @param {{search: string, filter: string, cursor: string}} wanted @param {AbortSignal} signal
 * @returns {Promise<{rows: Row[], next: string}>}
 */
export async function readPage({ search, filter, cursor }, signal) {
  if (looksLikeCid(search)) {
    try {
      return { rows: [rowOf(await object("GET", `allocations/${search}`, { signal }))], next: "" };
    } catch (error) {
      // It may still be the name of a pin.
      if (!hasCode(error, 404) && !hasCode(error, 400)) throw error;
    }
  }
  // The pinset is local and answers at once, whereas statuses wait for the slowest peer.
  const isFigure = Object.hasOwn(FIGURES, filter);
  const path = isFigure ? `health/content/${filter}` : filter ? "pins" : "allocations";
  // Each kind of search has an index of its own. Sorting its results by time would mean reading all pins instead.
  const order = !search && !filter && "newest";
  const deadline = performance.now() + SEARCH_MS;
  const rows = [];
  let next = cursor;
  do {
    const limit = PAGE_SIZE - rows.length;
    const query = { ...(!isFigure && { "name-prefix": search, order, filter }), limit, cursor: next };
    /** @type {{items: (Pin | PinStatus)[], next: string}} */
    const page = await list(path, { query, signal });
    rows.push(...page.items.filter(({ name }) => name.startsWith(search)).map(rowOf));
    next = page.next;
  } while (next && rows.length < PAGE_SIZE && performance.now() < deadline);
  return { rows, next };
}

/** @param {string} cids separated by commas @param {AbortSignal} signal @returns {Promise<PinStatus[]>} */
export async function readStatuses(cids, signal) {
  return cids ? (await list("pins", { query: { cids }, signal })).items : [];
}
