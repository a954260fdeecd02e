// Tells what cannot fit a tenant's quota, before any of it is sent.

import { bytes, count } from "./format.js";

/** @import { Tenant } from "./types.js" */

const CHUNK = 256 << 10;
/** The header of a chunk and the link to it are charged too. Rounded down, so that nothing is refused that would fit. */
const CHUNK_OVERHEAD = 56;

/** @param {number} size */
const chargeOf = (size) => size + Math.floor(size / CHUNK) * CHUNK_OVERHEAD;

/**
 * Why each upload does not fit, or "" if it does. Those that fit take room from the later ones.
 * @param {Tenant | undefined} tenant @param {{size: number}[]} uploads
 */
export function quotaRefusals(tenant, uploads) {
  const [maxBytes, maxPins] = [tenant?.max_bytes ?? Infinity, tenant?.max_pins ?? Infinity];
  let freeBytes = Math.max(maxBytes - (tenant?.bytes ?? 0), 0);
  let freePins = maxPins - (tenant?.pins ?? 0);
  return uploads.map(({ size }) => {
    const charge = chargeOf(size);
    if (freePins < 1) return `Over the quota of ${count(maxPins, "pin")}.`;
    if (charge > freeBytes) return `Over the quota of ${bytes(maxBytes)} by ${bytes(charge - freeBytes, maxBytes)}.`;
    freeBytes -= charge;
    freePins--;
    return "";
  });
}
