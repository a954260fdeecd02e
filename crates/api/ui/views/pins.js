// The pinset, page by page.

import { useApp } from "../lib/context.js";
import { useLoad } from "../lib/load.js";
import { FIGURES, readPage, readStatuses } from "../lib/pin-pages.js";
import { linkTo } from "../lib/route.js";
import { summarize } from "../lib/status.js";
import { badge, empty, failure, heading, hint, identifier, loaded, pinLink, table, when } from "../parts/basics.js";
import { choice, field } from "../parts/forms.js";
import { useEffect, useState } from "../vendor/hooks.js";
import { Fragment, h } from "../vendor/preact.js";
import { NewPinButton } from "./pin-forms.js";

/** @import { Row } from "../lib/pin-pages.js" */

const TYPING_MS = 250;
const FILTERS = {
  "": "Any status",
  "error,unexpectedly_unpinned": "Failed or silent",
  pinning: "Pinning",
  queued: "Queued",
  pinned: "Pinned",
  ...FIGURES,
};

/** @param {{rows: Row[]}} props */
function PinTable({ rows }) {
  const cids = rows.map(({ cid }) => cid).join(",");
  const statuses = useLoad(cids, useApp().tick, (signal) => readStatuses(cids, signal));
  const summaries = rows.map((row) => {
    const status = statuses.data?.find(({ cid }) => cid === row.cid);
    return { ...row, summary: status && summarize(status) };
  });
  return h(
    Fragment,
    null,
    failure(statuses.error),
    table(summaries, ({ cid }) => cid, {
      Name: pinLink,
      CID: ({ cid }) => identifier(cid),
      Status: ({ summary }) => badge(summary?.state ?? { label: "Asking…", tone: "plain" }),
      Copies: ({ summary, least }) => (summary ? `${summary.held} of ${Math.max(summary.wanted, least)}` : "–"),
      Changed: ({ created }) => when(created),
    }),
  );
}

/** @param {{search: string, filter: string}} props */
function Pages({ search, filter }) {
  const { tick, may } = useApp();
  // Cursors lead only forward, so the way back is remembered.
  const [cursors, setCursors] = useState(/** @type {string[]} */ ([]));
  const cursor = cursors.at(-1) ?? "";
  const page = useLoad(cursor, tick, (signal) => readPage({ search, filter, cursor }, signal));
  const next = page.data?.next;

  function nothing() {
    if (next) return empty("No match so far", "Only a part of the pinset has been searched. Choose Next to search on.");
    if (cursor) return empty("No further pins", "This is the end of the list.");
    if (search)
      return empty("No pin matches", "Search for the beginning of a name, with its capitals, or for a whole CID.");
    if (filter) return empty("No pin matches", "No pin has this status now.");
    return empty(
      "No pins yet",
      "Add files, or pin a CID that the peers can fetch.",
      may("pin") && h("a", { class: "button primary", href: "#/add" }, "Add files"),
    );
  }
  const pager = h(
    "nav",
    { class: "pager", "aria-label": "Pages" },
    h("span", { class: "muted" }, `Page ${cursors.length + 1}`),
    h(
      "button",
      { type: "button", "aria-disabled": !cursor, onClick: () => setCursors(cursors.slice(0, -1)) },
      "Previous",
    ),
    h(
      "button",
      { type: "button", "aria-disabled": !next, onClick: () => next && setCursors([...cursors, next]) },
      "Next",
    ),
  );
  return h(
    "div",
    { class: "card" },
    filter === "stuck" && hint("These pins wait for repairs. Those that no peer can help are among them."),
    loaded(page, ({ rows }) => (rows.length ? h(PinTable, { rows }) : nothing())),
    (cursor || next) && pager,
  );
}

/** @param {{query: URLSearchParams}} props */
export function Pins({ query }) {
  const search = query.get("search") ?? "";
  const filter = query.get("filter") ?? "";
  const [typed, setTyped] = useState(search);
  useEffect(() => setTyped((old) => (old.trim() === search ? old : search)), [search]);
  useEffect(() => {
    if (typed.trim() === search) return;
    const timer = setTimeout(() => location.replace(linkTo("pins", { search: typed.trim(), filter })), TYPING_MS);
    return () => clearTimeout(timer);
  }, [typed, search, filter]);

  return h(
    Fragment,
    null,
    heading(
      "Pins",
      h("a", { class: "button", href: "#/pins/removed" }, "Recently unpinned"),
      useApp().may("pin") && h(NewPinButton, null),
    ),
    h(
      "div",
      { class: "filters" },
      field("Search", {
        type: "search",
        placeholder: "Beginning of a name, or a CID",
        value: typed,
        onInput: (event) => setTyped(event.currentTarget.value),
      }),
      choice(
        "Status",
        {
          value: filter,
          onChange: (event) => location.replace(linkTo("pins", { search, filter: event.currentTarget.value })),
        },
        FILTERS,
      ),
    ),
    h(Pages, { key: `${filter} ${search}`, search, filter }),
  );
}
