// Forms, and buttons that change something.

import { useApp } from "../lib/context.js";
import { useLayoutEffect, useRef, useState } from "../vendor/hooks.js";
import { h } from "../vendor/preact.js";
import { buttonFace, failure } from "./basics.js";

/** @import { Children, Notice } from "../lib/types.js" */
/** @import { IconName } from "./basics.js" */
/** @typedef {(name: string) => string} Values */

/** @param {string} label @param {import("../vendor/preact.js").InputHTMLAttributes<HTMLInputElement>} input */
export const field = (label, input) =>
  h("label", { class: "field" }, label, h("input", { autocomplete: "off", spellcheck: false, ...input }));

/** @param {string} label @param {string} name @param {string} meaning */
export function checkbox(label, name, meaning, defaultChecked = false) {
  const text = h("span", null, h("strong", null, label), " ", h("span", { class: "muted" }, meaning));
  return h("label", { class: "check" }, h("input", { type: "checkbox", name, defaultChecked }), text);
}

/**
 * @param {string} label
 * @param {Pick<import("../vendor/preact.js").SelectHTMLAttributes, "name" | "value" | "onChange">} select
 * @param {Record<string, string>} options the label of each value
 */
export function choice(label, select, options) {
  const list = Object.entries(options).map(([value, text]) => h("option", { value }, text));
  return h("label", { class: "field" }, label, h("select", select, list));
}

/**
 * Focuses the first match of `selector` in the element that gets the returned ref, as soon as that is shown.
 * @param {string} selector
 */
export function useInitialFocus(selector) {
  const ref = useRef(/** @type {HTMLDivElement | null} */ (null));
  // `useEffect` runs after the paint, and could take the focus from a field in which the user has begun to type.
  useLayoutEffect(() => {
    // A dialog around the element opens later in the same render.
    queueMicrotask(() => /** @type {HTMLElement | null} */ (ref.current?.querySelector(selector))?.focus());
  }, [selector]);
  return ref;
}

/**
 * Shows why `onSubmit` failed, and keeps what was typed.
 * @param {{submit: string, onSubmit: (values: Values) => Promise<unknown>, onCancel?: () => void, kind?: string, disabled?: boolean, children?: Children}} props
 */
export function Form({ submit, onSubmit, onCancel, kind = "primary", disabled, children }) {
  const [state, setState] = useState(/** @type {{busy?: boolean, error?: Error}} */ ({}));
  /** @param {Event} event */
  function send(event) {
    event.preventDefault();
    if (state.busy || disabled) return;
    const data = new FormData(/** @type {HTMLFormElement} */ (event.currentTarget));
    setState({ busy: true });
    onSubmit((name) => String(data.get(name) ?? "")).then(
      () => setState({}),
      (error) => setState({ error }),
    );
  }
  const cancel = onCancel && h("button", { type: "button", onClick: onCancel }, "Cancel");
  const confirm = h("button", { type: "submit", class: kind, "aria-disabled": state.busy || disabled }, submit);
  return h(
    "form",
    { class: "stack", onSubmit: send },
    children,
    failure(state.error),
    h("div", { class: "actions end" }, cancel, confirm),
  );
}

/** A button whose outcome appears as a notice. @param {{label: string, run: () => Promise<Notice>, kind?: string, icon?: IconName}} props */
export function Action({ label, run, kind, icon }) {
  const { notify, refresh } = useApp();
  const [busy, setBusy] = useState(false);
  async function onClick() {
    if (busy) return;
    setBusy(true);
    notify(await run().catch((error) => ({ text: error.message, failed: true })));
    setBusy(false);
    refresh();
  }
  // A button that is really disabled would lose the keyboard's focus.
  return h("button", { class: kind, ...buttonFace(label, icon), "aria-disabled": busy, onClick });
}
