// Finds the takedown of a CID. It holds under any version and codec, so multihashes are compared.

import { list } from "./api.js";
import { useApp } from "./context.js";
import { useLoad } from "./load.js";

/** @import { Takedown } from "./types.js" */

const BASE32 = "abcdefghijklmnopqrstuvwxyz234567";
const BASE58 = "123456789ABCDEFGHJKLMNPQRSTUVWXYZabcdefghijkmnopqrstuvwxyz";

/** @param {string} text @param {string} digits */
const decode = (text, digits) =>
  [...text].reduce((sum, digit) => sum * BigInt(digits.length) + BigInt(digits.indexOf(digit)), 0n);

/** @param {string} cid as the API writes it */
function multihashOf(cid) {
  if (cid.startsWith("Qm")) return decode(cid, BASE58).toString(16);
  const padding = BigInt(((cid.length - 1) * 5) % 8);
  // The version comes first, and then the codec as a varint.
  return (decode(cid.slice(1), BASE32) >> padding).toString(16).replace(/^1([89a-f].)*../, "");
}

/** Only the operator can read the list. For a tenant it is empty. */
export function useTakedowns() {
  const { tick, session } = useApp();
  const all = useLoad("", tick, async (signal) => {
    /** @type {Takedown[]} */
    const items = session.tenant ? [] : (await list("denied", { signal })).items;
    return new Map(items.map((item) => [multihashOf(item.cid), item]));
  });
  return { ...all, of: (/** @type {string} */ cid) => all.data?.get(multihashOf(cid)) };
}
