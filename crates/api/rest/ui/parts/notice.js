// The outcome of the last action, at the foot of the window.

import { plain } from "../lib/format.js";
import { useEffect } from "../vendor/hooks.js";
import { h } from "../vendor/preact.js";
import { Action } from "./forms.js";

/** @import { Notice } from "../lib/types.js" */

const SHOWN_MS = 6000;

/** @param {{notice: Notice | undefined, dismiss: () => void}} props */
export function NoticeBar({ notice, dismiss }) {
  useEffect(() => {
    // What the user may want to act on stays until it is dismissed.
    if (!notice || notice.failed || notice.undo) return;
    const timer = setTimeout(dismiss, SHOWN_MS);
    return () => clearTimeout(timer);
  }, [notice, dismiss]);
  const undo = notice?.undo;
  const bar =
    notice &&
    h(
      "div",
      { class: notice.failed ? "notice failed" : "notice" },
      h("span", null, plain(notice.text)),
      undo && h(Action, { label: "Undo", run: () => undo().then(() => ({ text: "Undone." })) }),
      h("button", { type: "button", onClick: dismiss }, "Dismiss"),
    );
  return h("div", { role: "status" }, bar);
}
