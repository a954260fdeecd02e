// Where files are dropped, and how far they have been sent.

import { useApp } from "../lib/context.js";
import { bytes } from "../lib/format.js";
import { droppedEntries, pickedEntries } from "../lib/upload.js";
import { useEffect, useState } from "../vendor/hooks.js";
import { h } from "../vendor/preact.js";
import { hint, icon } from "./basics.js";

/** @import { Entry } from "../lib/upload.js" */

/** @param {{title: string, advice: string, onEntries: (entries: Entry[]) => void}} props */
export function DropZone({ title, advice, onEntries }) {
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
    h("strong", null, title),
    hint(advice),
    h(
      "div",
      { class: "actions" },
      picker("Choose files", { multiple: true }),
      picker("Choose a folder", { webkitdirectory: true }),
    ),
  );
}

/** While this is shown, the browser asks before it leaves the page. @param {{share: number, size: number, afterwards: string}} props */
export function Progress({ share, size, afterwards }) {
  useEffect(() => {
    /** @param {Event} event */
    const askFirst = (event) => event.preventDefault();
    addEventListener("beforeunload", askFirst);
    return () => removeEventListener("beforeunload", askFirst);
  }, []);
  return h(
    "div",
    { class: "fill" },
    h("progress", { value: share, "aria-label": "Upload" }),
    h("span", null, share < 1 ? `${bytes(Math.round(share * size))} of ${bytes(size)}` : afterwards),
  );
}
