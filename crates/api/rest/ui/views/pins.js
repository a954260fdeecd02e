// The pinset, page by page.

import { list, object } from "../lib/api.js";
import { useApp } from "../lib/context.js";
import { bytes, count, plain, withUnits } from "../lib/format.js";
import { useLoad } from "../lib/load.js";
import { FIGURES, readPage, readStatuses } from "../lib/pin-pages.js";
import { linkTo } from "../lib/route.js";
import { sizeOf, stateOf, summarize, TAKEN_DOWN } from "../lib/status.js";
import { useTakedowns } from "../lib/takedowns.js";
import {
  badge,
  empty,
  failure,
  foreign,
  heading,
  hint,
  identifier,
  loaded,
  pager,
  pinLink,
  table,
  when,
} from "../parts/basics.js";
import { ownerLine } from "../parts/cluster.js";
import { rowActions } from "../parts/file-actions.js";
import { fileIcon, useTypes } from "../parts/file-icon.js";
import { Action, choice, field } from "../parts/forms.js";
import { useLayoutEffect, useRef, useState } from "../vendor/hooks.js";
import { Fragment, h } from "../vendor/preact.js";
import { NewPinButton } from "./pin-forms.js";
import { restore } from "./removed.js";
import { UploadButton } from "./upload.js";
import { quotaLine } from "./usage.js";

/** @import { Row, Wanted } from "../lib/pin-pages.js" */
/** @import { Totals } from "../lib/types.js" */
/** @typedef {{selected: Map<string, number>, setSelected: (sizes: Map<string, number>) => void}} Selection */

const OWNERS_SHOWN = 3;
const TYPING_MS = 250;
const FILTERS = {
  "": "Any status",
  "error,unexpectedly_unpinned": "Failed or silent",
  pinning: "Pinning",
  queued: "Queued",
  pinned: "Pinned",
};
const ORDERS = { newest: "Newest first", oldest: "Oldest first" };
/** These read all pins for each page, which is too much for a whole cluster. */
const TENANT_ORDERS = { ...ORDERS, name: "By name", largest: "Largest first" };

/** @param {string[]} cids */
async function unpinAll(cids) {
  const body = cids.map((cid) => `${JSON.stringify({ op: "unpin", cid })}\n`).join("");
  /** @type {{cid: string, error?: string}[]} */
  const outcomes = (await list("pins", { body })).items;
  const [refused, done] = [outcomes.filter(({ error }) => error), outcomes.filter(({ error }) => !error)];
  async function undo() {
    for (const { cid } of done) await restore(cid);
  }
  const stays = refused[0] ? ` ${count(refused.length, "pin stays", "pins stay")}: ${refused[0].error}` : "";
  return { text: `Unpinned ${count(done.length, "pin")}.${stays}`, failed: Boolean(stays), undo: done[0] && undo };
}

/** @param {Selection & {page: [string, number][]}} props */
function SelectionBar({ page, selected, setSelected }) {
  const { may } = useApp();
  const checked = page.every(([cid]) => selected.has(cid));
  const others = [...selected].filter(([cid]) => !page.some(([shown]) => shown === cid));
  const onChange = () => setSelected(new Map(checked ? others : [...others, ...page]));
  const size = [...selected.values()].reduce((sum, size) => sum + size, 0);
  async function unpin() {
    const notice = await unpinAll([...selected.keys()]);
    setSelected(new Map());
    return { ...notice, undo: may("pin") ? notice.undo : undefined };
  }
  return h(
    "div",
    { class: "heading selection" },
    h("label", { class: "check" }, h("input", { type: "checkbox", checked, onChange }), "Select this page"),
    selected.size > 0 &&
      h(
        "div",
        { class: "actions" },
        h("strong", null, `${count(selected.size, "pin")} selected, ${bytes(size)}`),
        h("button", { type: "button", onClick: () => setSelected(new Map()) }, "Clear"),
        may("unpin") && h(Action, { label: "Unpin selected", kind: "danger", run: unpin }),
      ),
  );
}

/** @param {Row} row */
const ownersCell = ({ owners, name }) => [
  owners.slice(0, OWNERS_SHOWN).map((owner) => ownerLine(owner, name)),
  owners.length > OWNERS_SHOWN && hint(`and ${owners.length - OWNERS_SHOWN} more`),
];

/** @param {Selection & {rows: Row[]}} props */
function PinTable({ rows, selected, setSelected }) {
  const cids = rows.map(({ cid }) => cid).join(",");
  const statuses = useLoad(cids, useApp().tick, (signal) => readStatuses(cids, signal));
  const takedowns = useTakedowns();
  const summaries = rows.map((row) => {
    const status = statuses.data?.find(({ cid }) => cid === row.cid);
    return { ...row, summary: status && summarize(status), size: sizeOf(status) ?? 0 };
  });
  /** A tenant cannot read the list, and is told in the status. @param {string} cid */
  const isDenied = (cid) =>
    takedowns.of(cid) || summaries.some((row) => row.cid === cid && row.summary?.error.endsWith("this content down"));
  const types = useTypes(summaries.filter(({ cid, summary }) => summary?.held && !isDenied(cid)));
  /** @param {Row & {size: number}} row */
  function nameCell(row) {
    const others = [...selected].filter(([cid]) => cid !== row.cid);
    const checked = others.length < selected.size;
    const onChange = () => setSelected(checked ? new Map(others) : new Map(others).set(row.cid, row.size));
    const label = `Select ${plain(row.name.slice(0, 100)) || row.cid}`;
    return h(
      "div",
      { class: "entry" },
      h("input", { type: "checkbox", checked, onChange, "aria-label": label }),
      fileIcon({ name: row.name, type: types.get(row.cid) }),
      pinLink(row),
    );
  }
  return h(
    Fragment,
    null,
    failure(statuses.error),
    h(SelectionBar, {
      page: summaries.map(({ cid, size }) => /** @type {[string, number]} */ ([cid, size])),
      selected,
      setSelected,
    }),
    table(summaries, ({ cid }) => cid, {
      Name: nameCell,
      ...(rows.some(({ owners }) => owners.length) && { Owners: ownersCell }),
      Size: ({ size }) => (size ? bytes(size) : "–"),
      CID: ({ cid }) => identifier(cid),
      Status: ({ cid, summary }) =>
        isDenied(cid)
          ? badge(TAKEN_DOWN)
          : [
              badge(summary?.state ?? { label: "Asking…", tone: "plain" }),
              summary?.error && h("p", { class: "detail cause" }, foreign(withUnits(summary.error))),
            ],
      Copies: ({ summary, least }) => (summary ? `${summary.held} of ${Math.max(summary.wanted, least)}` : "–"),
      Changed: ({ created }) => when(created),
      // Until a peer has the content, a link would only hang.
      Actions: ({ cid, name, summary }) =>
        !isDenied(cid) &&
        (!summary || summary.held > 0 || summary.state === stateOf("sharded")) &&
        rowActions({ cid, name, type: types.get(cid) }),
    }),
  );
}

/** @param {Selection & {wanted: Wanted}} props */
function Pages({ wanted, ...selection }) {
  const { tick, may } = useApp();
  // Cursors lead only forward, so the way back is remembered.
  const [cursors, setCursors] = useState(/** @type {string[]} */ ([]));
  const cursor = cursors.at(-1) ?? "";
  const page = useLoad(cursor, tick, (signal) => readPage(wanted, cursor, signal));
  const next = page.data?.next ?? "";

  function nothing() {
    if (next) return empty("No match so far", "Only a part of the pinset has been searched. Choose Next to search on.");
    if (cursor) return empty("No further pins", "This is the end of the list.");
    if (wanted.search) return empty("No pin matches", "Search for any part of a name, or for a whole CID.");
    if (wanted.filter) return empty("No pin matches", "No pin has this status now.");
    if (wanted.tenant) return empty("No pin matches", "This tenant has no pins.");
    return empty("No pins yet", may("pin") && "Upload files, drop them here, or pin a CID that the peers can fetch.");
  }
  const pages = pager(
    `Page ${cursors.length + 1}`,
    ["Previous", () => setCursors(cursors.slice(0, -1)), cursor],
    ["Next", () => setCursors([...cursors, next]), next],
  );
  return h(
    "div",
    { class: "card file-table" },
    wanted.filter === "stuck" && hint("These pins wait for repairs. Those that no peer can help are among them."),
    wanted.filter === "never_arrived" && hint("The cluster has never had this content, so nothing is lost."),
    loaded(page, ({ rows }) => (rows.length ? h(PinTable, { rows, ...selection }) : nothing())),
    (cursor || next) && pages,
  );
}

function PinsetTotal() {
  const totals = useLoad(
    "",
    useApp().tick,
    (signal) => /** @type {Promise<Totals>} */ (object("GET", "totals", { signal })),
  );
  return hint([
    totals.data ? `${count(totals.data.pins, "pin")} in all` : "…",
    " · ",
    h("a", { href: "#/pins/takedowns" }, "Takedowns"),
  ]);
}

/** @param {{query: URLSearchParams}} props */
export function Pins({ query }) {
  const { may, session, account } = useApp();
  const [search = "", filter = "", order = ""] = ["search", "filter", "order"].map((name) => query.get(name) ?? "");
  const isTenant = Boolean(session.tenant);
  const tenant = (!isTenant && query.get("tenant")) || "";
  const [typed, setTyped] = useState(search);
  const [selected, setSelected] = useState(/** @type {Map<string, number>} */ (new Map()));
  /** @param {Record<string, string>} change */
  const show = (change) => location.replace(linkTo("pins", { search, filter, tenant, order, ...change }));
  // The field follows links and the Back button. Its own search comes back late, and would undo the keys pressed since.
  const lastSearch = useRef(search);
  useLayoutEffect(() => {
    if (search !== lastSearch.current) setTyped(search);
    lastSearch.current = search;
  }, [search]);
  // The timer must stop as soon as the view is left. Preact cleans up after `useEffect` only once it has painted.
  useLayoutEffect(() => {
    if (typed.trim() === search) return;
    const timer = setTimeout(() => {
      lastSearch.current = typed.trim();
      show({ search: lastSearch.current });
    }, TYPING_MS);
    return () => clearTimeout(timer);
  }, [typed, search, filter, tenant, order]);

  const wanted = { search, filter, tenant, order: order || "newest", isTenant };
  return h(
    Fragment,
    null,
    heading(
      tenant ? ["Pins of ", foreign(tenant)] : "Pins",
      tenant
        ? h("a", { class: "button", href: linkTo("pins", { search, filter, order }) }, "All owners")
        : may("pin") && [h(NewPinButton, null), h(UploadButton, null)],
    ),
    isTenant ? account.data && quotaLine(account.data) : !tenant && h(PinsetTotal, null),
    h(
      "div",
      { class: "filters compact" },
      field("Search", {
        type: "search",
        placeholder: isTenant ? "Search by name or CID" : "Search by name, tenant or CID",
        value: typed,
        onInput: (event) => setTyped(event.currentTarget.value),
      }),
      choice(
        "Status",
        { value: filter, onChange: (event) => show({ filter: event.currentTarget.value }) },
        isTenant ? FILTERS : { ...FILTERS, ...FIGURES },
      ),
      (isTenant || !(search || filter)) &&
        choice(
          "Order",
          { value: wanted.order, onChange: (event) => show({ order: event.currentTarget.value }) },
          isTenant ? TENANT_ORDERS : ORDERS,
        ),
    ),
    h(Pages, { key: JSON.stringify(wanted), wanted, selected, setSelected }),
    h("p", null, h("a", { href: "#/pins/removed" }, "Recently unpinned")),
  );
}
