// What a pin holds: the entries of a folder, or a preview of a file; with a download and a link to share.

import { object } from "../lib/api.js";
import { bytes } from "../lib/format.js";
import { useLoad } from "../lib/load.js";
import { MOST_MEDIA, previewOf } from "../lib/preview.js";
import { linkTo } from "../lib/route.js";
import { empty, foreign, hint, identifier, loaded, pager, table } from "../parts/basics.js";
import { GatewayLink } from "../parts/cluster.js";
import { DownloadButton, rowActions, ShareButton } from "../parts/file-actions.js";
import { fileIcon } from "../parts/file-icon.js";
import { useState } from "../vendor/hooks.js";
import { Fragment, h } from "../vendor/preact.js";

/** @import { Entries, Entry } from "../lib/types.js" */

/** How many entries an answer of the peer has. */
const PAGE = 200;

/** @param {{entry: Entry}} props */
function EntryActions({ entry }) {
  const query = { filename: entry.type === "file" && entry.name };
  return h(
    "div",
    { class: "actions" },
    h(DownloadButton, entry),
    h(ShareButton, entry),
    h(GatewayLink, { cid: entry.cid, query }),
  );
}

/** @param {{file: Entry}} props */
function Preview({ file }) {
  const preview = useLoad(file.cid, 0, (signal) => previewOf(file, signal));
  return loaded(preview, ({ html, isCut }) =>
    html
      ? [
          h("iframe", { class: "preview", title: "Preview", sandbox: "", srcdoc: html }),
          isCut && hint("This is the beginning of the file."),
        ]
      : empty("No preview", `There are previews of text, and of pictures, sound and video up to ${bytes(MOST_MEDIA)}.`),
  );
}

/** @param {Entry[]} entries @param {(name: string) => string} linkOf */
function folder(entries, linkOf) {
  if (!entries.length) return hint("This folder is empty.");
  const foldersFirst = entries.toSorted((a, b) => Number(b.type === "folder") - Number(a.type === "folder"));
  return table(foldersFirst, (_, index) => index, {
    Name: ({ name, type }) =>
      h(
        "div",
        { class: "entry" },
        fileIcon({ name, type }),
        h("a", { class: "name", href: linkOf(name) }, foreign(name)),
      ),
    Size: ({ size }) => bytes(size),
    CID: ({ cid }) => identifier(cid),
    Actions: rowActions,
  });
}

/** `isComplete` makes it read again when the content has arrived. @param {{root: string, name: string, path: string, isComplete: boolean}} props */
export function Content({ root, name, path, isComplete }) {
  const [skip, setSkip] = useState(0);
  const steps = path.split("/").filter(Boolean);
  const found = useLoad(String(skip), Number(isComplete), async (signal) => {
    /** @type {{cid: string}} */
    const { cid } = steps.length
      ? await object("GET", "resolve", { query: { path: `/ipfs/${root}/${steps.join("/")}` }, signal })
      : { cid: root };
    const entries = /** @type {Entries} */ (await object("GET", `entries/${cid}`, { query: { skip }, signal }));
    return { ...entries, cid, name: steps.at(-1) ?? name };
  });
  /** @param {string[]} steps */
  const linkOf = (steps) => linkTo(`pins/${root}`, { path: steps.join("/") });
  const trail = [name, ...steps].map((step, depth) =>
    depth < steps.length
      ? [h("a", { href: linkOf(steps.slice(0, depth)) }, foreign(depth ? step : "Content")), " / "]
      : foreign(depth ? step : "Content"),
  );
  /** @param {Entries & Entry} entry */
  function show(entry) {
    if (entry.type === "file") return h(Preview, { file: entry });
    if (entry.type !== "folder") return hint("This is neither a file nor a folder.");
    const pages = pager(
      `Page ${skip / PAGE + 1}`,
      ["Previous", () => setSkip(skip - PAGE), skip],
      ["Next", () => setSkip(skip + PAGE), entry.more],
    );
    return h(
      Fragment,
      null,
      folder(entry.entries, (name) => linkOf([...steps, name])),
      (skip > 0 || entry.more) && pages,
    );
  }
  const size = found.data && steps.length > 0 && h("span", { class: "muted" }, ` · ${bytes(found.data.size)}`);
  return h(
    "section",
    { class: "card file-table" },
    h("div", { class: "heading" }, h("h2", null, trail, size), found.data && h(EntryActions, { entry: found.data })),
    found.data || isComplete ? loaded(found, show) : hint("The content is shown once a peer has it."),
  );
}
