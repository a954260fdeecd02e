// Finds one page of pins, at a cost that does not grow with the pinset.

import { hasCode, list, object } from "./api.js";
import { looksLikeCid } from "./format.js";

/** @import { Owner, Pin, PinStatus } from "./types.js" */
/** @typedef {{cid: string, name: string, created: string, least: number, owners: Owner[]}} Row */

/** The figures of the overview. Each is also a filter. */
export const FIGURES = {
  at_factor: "Fully replicated",
  below_factor: "Under-replicated",
  below_minimum: "Below their minimum",
  single_copy: "With a single copy",
  no_copy: "With no copy",
  stuck: "Stuck",
  never_arrived: "Never arrived",
  misplaced: "Misplaced",
};

const PAGE_SIZE = 25;
/** The peer examines a limited number of pins for each request. Rare matches are looked for this long. */
const SEARCH_MS = 1000;

/** @typedef {(Pin | PinStatus) & {owners?: Owner[]}} Found */

/** For the answers that cannot name owners themselves. @template {{cid: string}} T @param {T[]} pins @param {AbortSignal} signal */
export async function withOwners(pins, signal) {
  const cids = pins.map(({ cid }) => cid).join(",");
  /** @type {{owners: Owner[]}[]} */
  const found = cids ? (await list("owners", { query: { cids }, signal })).items : [];
  return pins.map((pin, index) => ({ ...pin, owners: found[index]?.owners ?? [] }));
}

/** The name of a pin, for the operator or for `tenant`, or else any owner's. @param {Found} pin */
export const nameOf = ({ name, owners = [] }, tenant = "") =>
  owners.find((owner) => owner.tenant === tenant)?.name || name || owners.find((owner) => owner.name)?.name || "";

/** @param {Found} pin @param {string} tenant @returns {Row} */
function rowOf(pin, tenant) {
  const [{ cid, owners = [] }, name] = [pin, nameOf(pin, tenant)];
  // A filtered status has only the peers that match, so it cannot tell how many copies there are.
  return "peer_map" in pin
    ? { cid, name, owners, created: pin.created, least: 0 }
    : { cid, name, owners, created: pin.created ?? pin.timestamp, least: pin.replication_factor_min };
}

/** @typedef {{search: string, filter: string, tenant: string, order: string, isTenant: boolean}} Wanted */

/** Marks the cursor of the second part of a search. No cursor of the peer has this sign. */
const ANYWHERE = "~";

/**
 * A tenant's pins are searched at once. In the whole pinset, the names that begin with the text come first, because
 * they have an index. Finding it elsewhere in a name, or among the owners, means reading all pins.
 * @param {Wanted} wanted @param {string} cursor
 */
function nextStep({ search, filter, tenant, order, isTenant }, cursor) {
  /** @param {string} text */
  const contains = (text) => text.toLowerCase().includes(search.toLowerCase());
  /** @param {Found} pin */
  const matches = ({ name, owners = [] }) =>
    (!tenant || owners.some((owner) => owner.tenant === tenant)) &&
    [name, ...owners.flatMap((owner) => [owner.tenant, owner.name])].some(contains);
  // Only the statuses have a tenant's failed pins.
  if (isTenant) return { path: "pins", query: { "name-contains": search, filter, order, cursor }, keeps: () => true };
  if (Object.hasOwn(FIGURES, filter)) return { path: `health/content/${filter}`, query: { cursor }, keeps: matches };
  // The pinset is local and answers at once, whereas statuses wait for the slowest peer.
  const path = filter ? "pins" : "allocations";
  if (tenant)
    return { path, query: { tenant, search, filter, order: !search && !filter && order, cursor }, keeps: () => true };
  if (cursor.startsWith(ANYWHERE)) {
    const query = { search, filter, cursor: cursor.slice(1) };
    return { path, query, keeps: (/** @type {Found} */ { name }) => !name.startsWith(search), mark: ANYWHERE };
  }
  // Each kind of search has an index of its own. Sorting its results would mean reading all pins instead.
  const query = { "name-prefix": search, filter, order: !search && !filter && order, cursor };
  return { path, query, keeps: () => true, afterwards: search && ANYWHERE };
}

/** @param {Wanted} wanted @param {string} cursor @param {AbortSignal} signal @returns {Promise<{rows: Row[], next: string}>} */
export async function readPage(wanted, cursor, signal) {
  /** @param {Found[]} pins */
  const owned = async (pins) => (wanted.isTenant ? pins : withOwners(pins, signal));
  /** @param {Found} pin */
  const row = (pin) => rowOf(pin, wanted.tenant);
  if (looksLikeCid(wanted.search)) {
    try {
      return {
        rows: (await owned([await object("GET", `allocations/${wanted.search}`, { signal })])).map(row),
        next: "",
      };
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
    /** @type {{items: Found[], next: string}} */
    const page = await list(path, {
      query: { ...query, owners: path !== "pins", limit: PAGE_SIZE - rows.length },
      signal,
    });
    const pins = path === "pins" ? await owned(page.items) : page.items;
    rows.push(...pins.filter(keeps).map(row));
    next = page.next ? mark + page.next : afterwards;
  } while (next && rows.length < PAGE_SIZE && (next === ANYWHERE || performance.now() < deadline));
  return { rows, next };
}

/** @param {string} cids separated by commas @param {AbortSignal} signal @returns {Promise<PinStatus[]>} */
export async function readStatuses(cids, signal) {
  return cids ? (await list("pins", { query: { cids, verbose: true }, signal })).items : [];
}
