// The icon for a type of file.

import { object } from "../lib/api.js";
import { useApp } from "../lib/context.js";
import { useLoad } from "../lib/load.js";
import { h } from "../vendor/preact.js";
import { icon } from "./basics.js";

/** @import { Entries } from "../lib/types.js" */

const EXTENSIONS = /** @type {const} */ ([
  ["image", /\.(png|jpe?g|gif|webp|avif|heic|svg|bmp|tiff?|ico)$/i],
  ["video", /\.(mp4|m4v|mov|webm|mkv|avi)$/i],
  ["audio", /\.(mp3|m4a|aac|ogg|opus|flac|wav)$/i],
  ["archive", /\.(zip|tar|t?gz|bz2|xz|zst|7z|rar|car|iso)$/i],
  ["document", /\.(pdf|txt|md|rtf|csv|epub|docx?|xlsx?|pptx?|od[tsp])$/i],
  ["code", /\.(html?|css|js|json|xml|ya?ml|toml|wasm)$/i],
]);
const LOOKUP_MS = 5000;

/** @param {string} name */
const kindOf = (name) => EXTENSIONS.find(([, pattern]) => pattern.test(name))?.[0];

/** @param {{name: string, type?: string}} entry */
export function fileIcon({ name, type }) {
  const kind = type === "folder" ? type : (kindOf(name) ?? "file");
  return h("span", { class: "file-icon", role: "img", "aria-label": kind }, icon(kind));
}

/** The content of a CID never changes, so its type is asked for once. @type {Map<string, string>} */
const types = new Map();

/**
 * A pin does not say whether it is a folder, so this asks the peer where neither the name nor the CID tells.
 * @param {{cid: string, name: string}[]} pins whose content a peer has
 */
export function useTypes(pins) {
  const rateLimit = useApp().account.data?.max_requests;
  const next = pins.find(({ cid, name }) => !types.has(cid) && !kindOf(name) && !cid.startsWith("bafk"))?.cid ?? "";
  useLoad(next, 0, async (signal) => {
    if (!next) return;
    // Icons may take a quarter of a tenant's requests.
    if (rateLimit) await new Promise((resolve) => setTimeout(resolve, 4000 / rateLimit));
    const options = { signal: AbortSignal.any([signal, AbortSignal.timeout(LOOKUP_MS)]) };
    /** @type {Entries | undefined} */
    const found = await object("GET", `entries/${next}`, options).catch(() => undefined);
    if (!signal.aborted) types.set(next, found?.type ?? "");
  });
  return types;
}
