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

/** @typedef {{search: string, filter: string, order: string, isTenant: boolean}} Wanted */

/** Marks the cursor of the second part of a search. No cursor of the peer has this sign. */
const ANYWHERE = "~";

/**
 * A tenant's pins are searched at once. In the whole pinset, the names that begin with the text come first, because
 * they have an index. Finding it elsewhere in a name means reading all pins.
 * @param {Wanted} wanted @param {string} cursor
 */
function nextStep({ search, filter, order, isTenant }, cursor) {
  /** @param {string} name */
  const contains = (name) => name.toLowerCase().includes(search.toLowerCase());
  // Only the statuses have a tenant's failed pins.
  if (isTenant) return { path: "pins", query: { "name-contains": search, filter, order, cursor }, keeps: () => true };
  if (Object.hasOwn(FIGURES, filter)) return { path: `health/content/${filter}`, query: { cursor }, keeps: contains };
  // The pinset is local and answers at once, whereas statuses wait for the slowest peer.
  const path = filter ? "pins" : "allocations";
  if (cursor.startsWith(ANYWHERE)) {
    const query = { "name-contains": search, filter, cursor: cursor.slice(1) };
    return { path, query, keeps: (/** @type {string} */ name) => !name.startsWith(search), mark: ANYWHERE };
  }
  // Each kind of search has an index of its own. Sorting its results would mean reading all pins instead.
  const query = { "name-prefix": search, filter, order: !search && !filter && order, cursor };
  return { path, query, keeps: () => true, afterwards: search && ANYWHERE };
}

/** @param {Wanted} wanted @param {string} cursor @param {AbortSignal} signal @returns {Promise<{rows: Row[], next: string}>} */
export async function readPage(wanted, cursor, signal) {
  if (looksLikeCid(wanted.search)) {
    try {
      return { rows: [rowOf(await object("GET", `allocations/${wanted.search}`, { signal }))], next: "" };
    } catch (error) {
      // It may still be the name of a pin.
      if (!hasCode(error, 404) && !hasCode(error, 400)) throw error;
    }
  }
  const deadline = performance.now() + SEARCH_MS;
  const rows = [];
  let next = cursor;
  do {
    const { path, query, keeps, mark = "", afterwards = "" } = nextStep(wanted, next);
    /** @type {{items: (Pin | PinStatus)[], next: string}} */
    const page = await list(path, { query: { ...query, limit: PAGE_SIZE - rows.length }, signal });
    rows.push(...page.items.filter(({ name }) => keeps(name)).map(rowOf));
    next = page.next ? mark + page.next : afterwards;
  } while (next && rows.length < PAGE_SIZE && (next === ANYWHERE || performance.now() < deadline));
  return { rows, next };
}

/** @param {string} cids separated by commas @param {AbortSignal} signal @returns {Promise<PinStatus[]>} */
export async function readStatuses(cids, signal) {
  return cids ? (await list("pins", { query: { cids, verbose: true }, signal })).items : [];
}
