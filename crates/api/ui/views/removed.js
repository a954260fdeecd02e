// Pins that were unpinned and can come back.

import { list, request } from "../lib/api.js";
import { useApp } from "../lib/context.js";
import { useLoad } from "../lib/load.js";
import { empty, heading, identifier, loaded, pinLink, table, warning, when } from "../parts/basics.js";
import { Action, choice } from "../parts/forms.js";
import { useState } from "../vendor/hooks.js";
import { Fragment, h } from "../vendor/preact.js";

/** @import { Removed } from "../lib/types.js" */

const MOST = 200;
const PERIODS = { "": "Any time", "10m": "Last 10 minutes", "1h": "Last hour", "24h": "Last 24 hours" };

/** @param {string} cid */
export const restore = (cid) => request("POST", `removed/${cid}/restore`);

/** @param {{cid: string}} props */
export function RestoreButton({ cid }) {
  return h(Action, { label: "Restore", run: () => restore(cid).then(() => ({ text: "The pin is restored." })) });
}

export function RemovedPins() {
  const { may, tick } = useApp();
  const [since, setSince] = useState("");
  const removed = useLoad(since, tick, (signal) => list("removed", { query: { since }, signal }, MOST));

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
          Unpinned: ({ removed_at }) => when(removed_at),
          "Last chance": ({ restorable_until }) => when(restorable_until),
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
