// What a peer is doing about a pin that it has not completed.

import { bytes, count, duration, relative } from "../lib/format.js";
import { h } from "../vendor/preact.js";
import { foreign } from "./basics.js";

/** @import { Copy, FetchProgress, PinStatus } from "../lib/types.js" */

/** After so many seconds without data, that is said in place of the rate. */
const STALL_SECONDS = 10;

/** @param {FetchProgress} fetch @param {PinStatus} status */
function progress({ blocks, bytes: done, total_bytes: total, bytes_per_second: rate, sources, last_data }, status) {
  const idle = (Date.now() - Date.parse(last_data)) / 1000;
  const names = sources.map((source) => status.peer_map?.[source]?.peername || source);
  const text = [
    done === undefined ? count(blocks, "block") : bytes(done, total),
    total ? ` of ${bytes(total)}` : "",
    rate ? `, ${bytes(rate)}/s` : "",
    names.length ? ` from ${names.join(", ")}` : "",
    !rate && idle >= STALL_SECONDS ? `, nothing for ${duration(idle)}` : "",
  ];
  return [
    total && done !== undefined ? h("progress", { value: done / total, "aria-label": "Fetched" }) : null,
    h("p", null, foreign(text.join(""))),
  ];
}

/** @param {Copy & {peer: string}} copy @param {PinStatus} status */
export function copyDetails({ peer, error, surplus, attempt_count }, status) {
  const { progress: fetch, last_error, failed_at, next_attempt } = status.activity?.[peer] ?? {};
  const isDue = next_attempt && Date.parse(next_attempt) - Date.now() < 10_000;
  const parts = [
    fetch && progress(fetch, status),
    error && h("p", null, foreign(error), attempt_count > 0 && ` (${count(attempt_count, "attempt")})`),
    last_error &&
      !error &&
      h(
        "p",
        { class: "detail" },
        `Last attempt failed${failed_at ? ` ${relative(failed_at)}` : ""}: `,
        foreign(last_error),
      ),
    next_attempt && h("p", { class: "detail" }, `Next attempt ${isDue ? "in a moment" : relative(next_attempt)}`),
    surplus,
  ].filter(Boolean);
  return parts.length ? parts : "–";
}
