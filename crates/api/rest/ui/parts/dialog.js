// A button that opens a modal dialog. The browser keeps the focus inside, and gives it back afterwards.

import { useApp } from "../lib/context.js";
import { plain } from "../lib/format.js";
import { useLayoutEffect, useRef, useState } from "../vendor/hooks.js";
import { Fragment, h } from "../vendor/preact.js";
import { buttonFace } from "./basics.js";

/** @import { Children } from "../lib/types.js" */
/** @import { IconName } from "./basics.js" */
/** @typedef {{title: string, content: (close: () => void) => Children}} DialogProps */

/** @param {DialogProps & {onClose: () => void}} props */
export function Dialog({ title, content, onClose }) {
  const ref = useRef(/** @type {HTMLDialogElement | null} */ (null));
  useLayoutEffect(() => ref.current?.showModal(), []);
  return h(
    "dialog",
    { ref, onClose, "aria-label": plain(title) },
    h("h2", null, plain(title)),
    content(() => ref.current?.close()),
  );
}

/** @param {DialogProps & {label: string, kind?: string, icon?: IconName}} props */
export function DialogButton({ label, kind, icon, title, content }) {
  const { refresh } = useApp();
  const [open, setOpen] = useState(false);
  function onClose() {
    setOpen(false);
    refresh();
  }
  const button = h("button", { class: kind, ...buttonFace(label, icon), onClick: () => setOpen(true) });
  return h(Fragment, null, button, open && h(Dialog, { title, content, onClose }));
}

/** The end of a dialog that only informs. @param {() => void} close @param {Children[]} content */
export function closable(close, ...content) {
  const done = h("button", { type: "button", class: "primary", onClick: close, ref: focus }, "Done");
  return h("div", { class: "stack" }, ...content, h("div", { class: "actions end" }, done));
}

/** The button that had the focus is gone once a form has given way to its result. @param {HTMLElement | null} element */
function focus(element) {
  if (element) queueMicrotask(() => element.focus({ preventScroll: true }));
}
