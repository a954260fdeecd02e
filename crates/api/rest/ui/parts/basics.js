// Small pieces that most views use.

import { isTime, plain, relative, shortId } from "../lib/format.js";
import { useState } from "../vendor/hooks.js";
import { Fragment, h } from "../vendor/preact.js";

/** @import { Children, Loaded, Tone } from "../lib/types.js" */

const ICONS = {
  good: "M12 3l8 3v6c0 4.5-3.2 7.8-8 9-4.8-1.2-8-4.5-8-9V6zM8.5 12l2.5 2.5 4.5-5",
  warn: "M12 4l9.5 16h-19zM12 10v4.5M12 17.2v.1",
  peers: "M4 4h16v6H4zM4 14h16v6H4zM8 7h.1M8 17h.1",
  pins: "M9 4h6l-.5 6 3.5 4H6l3.5-4zM12 14v7",
  sites: "M21 12a9 9 0 1 1-18 0 9 9 0 0 1 18 0M3 12h18M12 3c-5 5-5 13 0 18 5-5 5-13 0-18",
  add: "M12 15V4M7.5 8.5 12 4l4.5 4.5M4 15v5h16v-5",
  tokens: "M11 12l9-9M16.5 6.5l3 3M12.5 15.5a4.5 4.5 0 1 1-9 0 4.5 4.5 0 0 1 9 0",
  tenants: "M12 8a3 3 0 1 1-6 0 3 3 0 0 1 6 0M3 20a6 6 0 0 1 12 0M15.5 5.3a3 3 0 0 1 0 5.4M17.5 14.6A6 6 0 0 1 21 20",
  usage: "M5 20v-7M12 20V4M19 20V9",
  folder: "M3 6h6l2 2h10v11H3z",
  file: "M6 3h8l4 4v14H6zM14 3v4h4",
  document: "M6 3h8l4 4v14H6zM9 9h2M9 13h6M9 17h6",
  image: "M4 4h16v16H4zM4 17l5-5 4 4 2-2 5 4M15 9h.1",
  video: "M3 5h18v14H3zM10 9l5 3-5 3z",
  audio: "M9 18V6l11-2v12M9 18a2.5 2.5 0 1 1-5 0 2.5 2.5 0 0 1 5 0M20 16a2.5 2.5 0 1 1-5 0 2.5 2.5 0 0 1 5 0",
  archive: "M3 4h18v5H3zM5 9v11h14V9M10 13h4",
  code: "M8 7l-5 5 5 5M16 7l5 5-5 5M13.5 5l-3 14",
  share: "M9 15l6-6M11 6.5l2-2a4.6 4.6 0 0 1 6.5 6.5l-2 2M13 17.5l-2 2A4.6 4.6 0 0 1 4.5 13l2-2",
  download: "M12 4v11M7.5 10.5 12 15l4.5-4.5M4 17v3h16v-3",
  retry: "M20 4v5h-5M19.5 9a8 8 0 1 0 0 6",
  close: "M6 6l12 12M18 6 6 18",
  expand: "M6 15l6-6 6 6",
  audit: "M12 7v5l3 2M21 12a9 9 0 1 1-18 0 9 9 0 0 1 18 0",
};

/** @typedef {keyof typeof ICONS} IconName */

/** @param {IconName} name */
export const icon = (name) =>
  h("svg", { class: "icon", viewBox: "0 0 24 24", "aria-hidden": true }, h("path", { d: ICONS[name] }));

/** The properties of a button that shows its label, or an icon in its place. @param {string} label @param {IconName} [name] */
export function buttonFace(label, name) {
  const [type, title] = [/** @type {const} */ ("button"), plain(label)];
  return name
    ? { type, class: "icon-button", title, "aria-label": title, children: icon(name) }
    : { type, children: label };
}

/** @param {{label: string, tone: Tone}} state */
export const badge = ({ label, tone }) => h("span", { class: `badge ${tone}` }, label);

/** Text that somebody else chose. `bdi` keeps Arabic or Hebrew letters from reordering what surrounds it. @param {string} text */
export const foreign = (text) => h("bdi", null, plain(text));

/** @param {string} id */
export const identifier = (id) => h("code", { class: "id", title: id }, shortId(id));

/** @param {{cid: string, name: string}} pin */
export const pinLink = ({ cid, name }) =>
  h("a", { class: "name", href: `#/pins/${cid}` }, foreign(name || shortId(cid)));

/** @param {string} time */
export const when = (time) =>
  isTime(time) ? h("time", { dateTime: time, title: new Date(time).toLocaleString() }, relative(time)) : "never";

/** @param {Children} text */
export const hint = (text) => h("p", { class: "muted" }, text);

/** @param {Children} text */
export const warning = (text) => h("p", { class: "note warn" }, text);

/** @param {Error | undefined} error */
export const failure = (error) => error && h("p", { class: "note bad", role: "alert" }, plain(error.message));

/** @param {string} title @param {Children} advice @param {Children} [action] */
export const empty = (title, advice, action) =>
  h("div", { class: "empty" }, h("strong", null, title), hint(advice), action);

/** @param {Children} title @param {Children[]} actions */
export const heading = (title, ...actions) =>
  h("div", { class: "heading" }, h("h1", null, title), h("div", { class: "actions" }, ...actions));

/** @param {string} title @param {Children[]} content */
export const card = (title, ...content) => h("section", { class: "card" }, h("h2", null, title), ...content);

/** @param {[string, Children][]} pairs */
export const facts = (pairs) =>
  h(
    "dl",
    { class: "facts" },
    pairs.map(([term, value]) => h("div", null, h("dt", null, foreign(term)), h("dd", null, value))),
  );

/** @param {Children} label @param {[string, () => unknown, unknown][]} steps each with its title, what it does, and whether it can */
export const pager = (label, ...steps) =>
  h(
    "nav",
    { class: "pager", "aria-label": "Pages" },
    h("span", { class: "muted" }, label),
    steps.map(([title, go, can]) =>
      h("button", { type: "button", "aria-disabled": !can, onClick: () => can && go() }, title),
    ),
  );

/** @template T @param {Loaded<T>} state @param {(data: NonNullable<T>) => Children} show */
export function loaded({ data, error }, show) {
  return h(Fragment, null, failure(error), data ? show(data) : !error && h("p", { class: "loading" }, "Loading…"));
}

/**
 * On a phone each row becomes a block, whose cells carry the column's title.
 * @template T @param {T[]} rows @param {(row: T, index: number) => string | number} keyOf
 * @param {Record<string, (row: T) => Children>} columns
 */
export function table(rows, keyOf, columns) {
  const titles = Object.keys(columns).map((title) => h("th", { scope: "col" }, title));
  /** @param {T} row */
  const cells = (row) =>
    Object.entries(columns).map(([title, cell]) => h("td", { "data-title": title }, h("div", null, cell(row))));
  const body = rows.map((row, index) => h("tr", { key: keyOf(row, index) }, cells(row)));
  return h("table", null, h("thead", null, h("tr", null, titles)), h("tbody", null, body));
}

/** A `Copyable` under its label. @param {string} label @param {string} text */
export const labelled = (label, text) =>
  h("div", { role: "group", "aria-label": label }, hint(label), h(Copyable, { label, text }));

/** Text that is meant to be pasted elsewhere. @param {{text: string, label: string}} props */
export function Copyable({ text, label }) {
  const [copied, setCopied] = useState(false);
  /** @param {Event} event */
  async function copy(event) {
    const code = /** @type {Element} */ (event.currentTarget).previousElementSibling;
    if (code) getSelection()?.selectAllChildren(code);
    // Over plain HTTP to another machine, browsers offer only the older interface.
    setCopied(
      navigator.clipboard
        ? await navigator.clipboard.writeText(text).then(
            () => true,
            () => false,
          )
        : document.execCommand("copy"),
    );
  }
  const button = h(
    "button",
    { type: "button", onClick: copy, "aria-label": `${copied ? "Copied" : "Copy"} ${label}` },
    copied ? "Copied" : "Copy",
  );
  return h("div", { class: "copyable" }, h("code", null, text), button);
}
