// Uploads files and folders, and pins them.

import { object } from "../lib/api.js";
import { useApp } from "../lib/context.js";
import { bytes, count, factors } from "../lib/format.js";
import { rootsOf, select, sizeOf, upload } from "../lib/upload.js";
import { Copyable, card, foreign, heading, hint, warning } from "../parts/basics.js";
import { GatewayLink } from "../parts/cluster.js";
import { Form } from "../parts/forms.js";
import { DropZone, Progress } from "../parts/uploading.js";
import { useMemo, useRef, useState } from "../vendor/hooks.js";
import { Fragment, h } from "../vendor/preact.js";
import { editFrom, NewPinButton, OptionFields, optionsFrom } from "./pin-forms.js";

/** @import { Children, Pin } from "../lib/types.js" */
/** @import { Entry } from "../lib/upload.js" */
/** @typedef {{cid: string, name: string, size: number, filename?: string, note?: string}} Result */

const MOST_HIDDEN = 200;

/** @param {{hidden: string[], left: string[], taken: string[], onChange: (taken: string[]) => void}} props */
function HiddenFiles({ hidden, left, taken, onChange }) {
  /** @param {Children} label @param {string[]} paths */
  function box(label, paths) {
    const checked = paths.every((path) => taken.includes(path));
    const toggle = () =>
      onChange(checked ? taken.filter((path) => !paths.includes(path)) : [...new Set([...taken, ...paths])]);
    return h(
      "label",
      { class: "check", key: paths.join() },
      h("input", { type: "checkbox", checked, onChange: toggle }),
      h("span", null, label),
    );
  }
  const listed = [...left, ...taken].sort();
  const amount = count(left.length, "hidden file or folder is", "hidden files or folders are");
  return h(
    "div",
    { class: "stack", role: "group", "aria-label": "Hidden files" },
    warning(
      left.length
        ? `${amount} left out, because such files often hold secrets. Tick those that you want to add, such as .well-known of a website.`
        : "All hidden files are added. Make sure that they hold no secrets.",
    ),
    h(
      "div",
      { class: "hidden-files stack" },
      hidden.length > 1 && box(h("strong", null, "Add all of them"), hidden),
      listed.slice(0, MOST_HIDDEN).map((path) => box(foreign(path), [path])),
      listed.length > MOST_HIDDEN && hint(`And ${count(listed.length - MOST_HIDDEN, "other")}.`),
    ),
  );
}

/**
 * The content was pinned before, and the upload has kept that pin. This changes only what the user has typed.
 * @param {string} cid @param {object} edit @returns {Promise<{name?: string, note: string}>}
 */
async function editKept(cid, edit) {
  try {
    /** @type {Pin} */
    const pin = await object("PATCH", `pins/${cid}`, { body: JSON.stringify(edit) });
    return {
      name: pin.name,
      note: `It was pinned already, and has kept the options that you did not change. Copies: ${factors(pin)}.`,
    };
  } catch (error) {
    return {
      note: `It was pinned already, and its options could not be changed: ${/** @type {Error} */ (error).message}`,
    };
  }
}

/** @param {{picked: Entry[], onEnd: (result?: Result) => void}} props */
function Upload({ picked, onEnd }) {
  const { notify } = useApp();
  const [taken, setTaken] = useState(/** @type {string[]} */ ([]));
  const { entries, hidden, left } = useMemo(() => select(picked, taken), [picked, taken]);
  const [share, setShare] = useState(/** @type {number | undefined} */ (undefined));
  const stop = useRef(new AbortController());
  const sending = share !== undefined;

  const roots = rootsOf(entries);
  const size = sizeOf(entries);
  const offered = (roots.length === 1 && roots[0]) || "";
  /** @param {import("../parts/forms.js").Values} value */
  async function onSubmit(value) {
    if (!entries.length) throw new Error("All files are hidden. Tick those that you want to add.");
    setShare(0);
    try {
      const { cid, kept } = await upload(entries, optionsFrom(value), setShare, stop.current.signal);
      const { name = value("name"), note = "" } = kept ? await editKept(cid, editFrom(value, offered)) : {};
      onEnd({
        cid,
        name,
        note,
        size,
        filename: entries.length === 1 && entries[0]?.path === roots[0] ? roots[0] : undefined,
      });
      // The upload goes on if the user turns to another view, so its end is announced everywhere.
      notify({ text: `Added ${name || cid}` });
    } catch (error) {
      setShare(undefined);
      notify({
        text: `Nothing was added. ${/** @type {Error} */ (error).message}`,
        failed: !stop.current.signal.aborted,
      });
    }
  }
  function onCancel() {
    stop.current.abort();
    onEnd();
  }
  return card(
    `${count(entries.length, "file")}, ${bytes(size)}`,
    h(
      Form,
      { submit: "Add and pin", onSubmit, onCancel },
      h(OptionFields, { name: offered }),
      hidden.length > 0 && !sending && h(HiddenFiles, { hidden, left, taken, onChange: setTaken }),
      sending && h(Progress, { share, size, afterwards: "Storing the copies…" }),
    ),
  );
}

export function Add() {
  const { may } = useApp();
  const [entries, setEntries] = useState(/** @type {Entry[]} */ ([]));
  const [results, setResults] = useState(/** @type {Result[]} */ ([]));
  /** @param {Result} [result] */
  function onEnd(result) {
    setEntries([]);
    if (result) setResults((old) => [result, ...old.filter(({ cid }) => cid !== result.cid)]);
  }
  const added = results.map(({ cid, name, size, filename, note }) =>
    h(
      "li",
      { key: cid, class: "stack" },
      h("p", null, h("strong", null, foreign(name || "Without a name")), ` · ${bytes(size)}`),
      note && hint(foreign(note)),
      h(Copyable, { label: "CID", text: cid }),
      h(
        "div",
        { class: "actions" },
        h(GatewayLink, { cid, query: { filename } }),
        may("read") && h("a", { class: "button", href: `#/pins/${cid}` }, "Show pin"),
      ),
    ),
  );
  return h(
    Fragment,
    null,
    heading("Add", h(NewPinButton, null)),
    entries.length
      ? h(Upload, { picked: entries, onEnd })
      : h(DropZone, {
          title: "Drop files or folders here",
          advice: "Several at once become one folder with one pin.",
          onEntries: setEntries,
        }),
    added.length > 0 && card("Added", h("ul", { class: "results" }, added)),
  );
}
