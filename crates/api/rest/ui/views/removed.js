// Pins that were unpinned and can come back.

import { list, request } from "../lib/api.js";
import { useApp } from "../lib/context.js";
import { useLoad } from "../lib/load.js";
import { badge, empty, heading, identifier, loaded, pinLink, table, warning, when } from "../parts/basics.js";
import { Action, choice } from "../parts/forms.js";
import { useState } from "../vendor/hooks.js";
import { Fragment, h } from "../vendor/preact.js";

/** @import { Presence, Removed, Tone } from "../lib/types.js" */

const MOST = 200;
const PERIODS = { "": "Any time", "10m": "Last 10 minutes", "1h": "Last hour", "24h": "Last 24 hours" };

/** @param {string} cid */
export const restore = (cid) => request("POST", `removed/${cid}/restore`);

/** How many CIDs one URL takes. */
const AT_ONCE = 32;

/** @type {Record<Presence["content"], {label: string, tone: Tone}>} */
const CONTENT = {
  whole: { label: "Still there", tone: "good" },
  partial: { label: "Partly gone", tone: "bad" },
  gone: { label: "Gone", tone: "bad" },
  unknown: { label: "Not known", tone: "warn" },
};

/** @param {string[]} cids @param {AbortSignal} [signal] */
async function readPresence(cids, signal) {
  /** @type {Presence[]} */
  const found = [];
  for (let at = 0; at < cids.length; at += AT_ONCE) {
    found.push(...(await list("presence", { query: { cids: cids.slice(at, at + AT_ONCE).join(",") }, signal })).items);
  }
  return new Map(found.map(({ cid, content }) => [cid, content]));
}

/** @param {{cid: string}} props */
export function RestoreButton({ cid }) {
  async function run() {
    await restore(cid);
    const content = (await readPresence([cid]).catch(() => undefined))?.get(cid) ?? "unknown";
    if (content === "whole") return { text: "The pin is restored, and its content is still there." };
    const state = content === "unknown" ? "may be gone" : `is ${CONTENT[content].label.toLowerCase()}`;
    return {
      text: `The pin is restored, but its content ${state}. Add it again, unless other IPFS nodes have it.`,
      failed: true,
    };
  }
  return h(Action, { label: "Restore", run });
}

export function RemovedPins() {
  const { may, tick } = useApp();
  const [since, setSince] = useState("");
  const removed = useLoad(since, tick, (signal) => list("removed", { query: { since }, signal }, MOST));
  const cids = (removed.data?.items ?? []).map(({ pin }) => pin.cid);
  // The peers walk through all blocks for this, so it is read again less often than the list.
  const presence = useLoad(cids.join(), Math.floor(tick / 3), (signal) => readPresence(cids, signal));
  /** @param {Removed} removed */
  const content = ({ pin }) =>
    presence.data || presence.error ? badge(CONTENT[presence.data?.get(pin.cid) ?? "unknown"]) : "…";

  /** @param {{items: Removed[], more: boolean}} found */
  function show({ items, more }) {
    if (!items.length) return empty("Nothing to restore", "A pin that you unpin is listed here for 7 days.");
    return [
      more &&
        warning(
          `Only ${MOST} are shown. Choose a shorter period, or restore many at once with cluster-ctl pin restore --since.`,
        ),
      table(
        items.toSorted((a, b) => Date.parse(b.removed_at) - Date.parse(a.removed_at)),
        ({ pin }) => pin.cid,
        {
          Name: ({ pin }) => pinLink(pin),
          CID: ({ pin }) => identifier(pin.cid),
          Content: content,
          Unpinned: ({ removed_at }) => when(removed_at),
          Ends: ({ restorable_until }) => when(restorable_until),
          ...(may("pin") && { Actions: ({ pin }) => h(RestoreButton, { cid: pin.cid }) }),
        },
      ),
    ];
  }
  return h(
    Fragment,
    null,
    heading("Recently unpinned"),
    h(
      "p",
      { class: "muted" },
      "A restored pin has its name, options and holders again. If they have collected garbage since, the content must come from elsewhere.",
    ),
    h(
      "div",
      { class: "filters" },
      choice("Period", { value: since, onChange: (event) => setSince(event.currentTarget.value) }, PERIODS),
    ),
    h("div", { class: "card" }, loaded(removed, show)),
  );
}
