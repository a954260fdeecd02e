// Uploads files and folders, and pins them.

import { useApp } from "../lib/context.js";
import { bytes, count } from "../lib/format.js";
import { droppedEntries, pickedEntries, rootsOf, sizeOf, upload } from "../lib/upload.js";
import { Copyable, card, foreign, heading, hint, icon } from "../parts/basics.js";
import { GatewayLink } from "../parts/cluster.js";
import { Form } from "../parts/forms.js";
import { useEffect, useRef, useState } from "../vendor/hooks.js";
import { Fragment, h } from "../vendor/preact.js";
import { NewPinButton, optionFields, optionsFrom } from "./pin-forms.js";

/** @import { Entry } from "../lib/upload.js" */
/** @typedef {{cid: string, name: string, size: number, filename?: string}} Result */

/** @param {{onEntries: (entries: Entry[]) => void}} props */
function DropZone({ onEntries }) {
  const { notify } = useApp();
  const [over, setOver] = useState(false);
  /** @param {DragEvent} event */
  function onDrop({ dataTransfer }) {
    setOver(false);
    if (dataTransfer)
      droppedEntries(dataTransfer).then(onEntries, (error) => notify({ text: error.message, failed: true }));
  }
  /** @param {Event} event */
  const onChange = (event) =>
    onEntries(pickedEntries(/** @type {HTMLInputElement} */ (event.currentTarget).files ?? []));
  /** @param {string} label @param {object} kind */
  const picker = (label, kind) =>
    h("label", { class: "button" }, label, h("input", { type: "file", class: "unseen", onChange, ...kind }));
  return h(
    "div",
    { class: over ? "drop over" : "drop", onDrop, onDragOver: () => setOver(true), onDragLeave: () => setOver(false) },
    icon("add"),
    h("strong", null, "Drop files or folders here"),
    hint("Several at once become one folder with one pin."),
    h(
      "div",
      { class: "actions" },
      picker("Choose files", { multiple: true }),
      picker("Choose a folder", { webkitdirectory: true }),
    ),
  );
}

/** @param {{entries: Entry[], onEnd: (result?: Result) => void}} props */
function Upload({ entries, onEnd }) {
  const { notify } = useApp();
  const [share, setShare] = useState(/** @type {number | undefined} */ (undefined));
  const stop = useRef(new AbortController());
  const sending = share !== undefined;
  useEffect(() => {
    if (!sending) return;
    /** @param {Event} event */
    const askFirst = (event) => event.preventDefault();
    addEventListener("beforeunload", askFirst);
    return () => removeEventListener("beforeunload", askFirst);
  }, [sending]);

  const roots = rootsOf(entries);
  const size = sizeOf(entries);
  /** @param {import("../parts/forms.js").Values} value */
  async function onSubmit(value) {
    setShare(0);
    try {
      const { cid } = await upload(entries, optionsFrom(value), setShare, stop.current.signal);
      const name = value("name");
      onEnd({
        cid,
        name,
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
  const progress =
    sending &&
    h(
      "div",
      { class: "fill" },
      h("progress", { value: share, "aria-label": "Upload" }),
      h("span", null, share < 1 ? `${bytes(Math.round(share * size))} of ${bytes(size)}` : "Storing the copies…"),
    );
  return card(
    `${count(entries.length, "file")}, ${bytes(size)}`,
    h(
      Form,
      { submit: "Add and pin", onSubmit, onCancel },
      optionFields(undefined, roots.length === 1 ? roots[0] : ""),
      progress,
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
  const added = results.map(({ cid, name, size, filename }) =>
    h(
      "li",
      { key: cid, class: "stack" },
      h("p", null, h("strong", null, foreign(name || "Without a name")), ` · ${bytes(size)}`),
      h(Copyable, { label: "CID", text: cid }),
      h(
        "div",
        { class: "actions" },
        h(GatewayLink, { cid, filename }),
        may("read") && h("a", { class: "button", href: `#/pins/${cid}` }, "Show pin"),
      ),
    ),
  );
  return h(
    Fragment,
    null,
    heading("Add", h(NewPinButton, null)),
    entries.length ? h(Upload, { entries, onEnd }) : h(DropZone, { onEntries: setEntries }),
    added.length > 0 && card("Added", h("ul", { class: "results" }, added)),
  );
}
