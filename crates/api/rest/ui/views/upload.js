// Chooses files and folders, shows what they will become, and hands them to the upload queue.

import { useApp } from "../lib/context.js";
import { bytes, count, number } from "../lib/format.js";
import { quotaRefusals } from "../lib/quota.js";
import { droppedEntries, isFile, itemsOf, rootsOf, select, sizeOf } from "../lib/upload.js";
import { enqueue, pendingJobs } from "../lib/upload-queue.js";
import { failure, foreign, heading, hint, icon, warning } from "../parts/basics.js";
import { Dialog } from "../parts/dialog.js";
import { fileIcon } from "../parts/file-icon.js";
import { checkbox, Form, field, useInitialFocus } from "../parts/forms.js";
import { DropZone } from "../parts/uploading.js";
import { useEffect, useMemo, useState } from "../vendor/hooks.js";
import { Fragment, h } from "../vendor/preact.js";
import { editFrom, NewPinButton, OptionFields, optionsFrom } from "./pin-forms.js";

/** @import { Children } from "../lib/types.js" */
/** @import { Entry, Item } from "../lib/upload.js" */

const MOST_LISTED = 200;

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
      listed.slice(0, MOST_LISTED).map((path) => box(foreign(path), [path])),
      listed.length > MOST_LISTED && hint(`And ${count(listed.length - MOST_LISTED, "other")}.`),
    ),
  );
}

/** @param {(Item & {refusal?: string})[]} items */
function itemList(items) {
  const rows = items
    .slice(0, MOST_LISTED)
    .map(({ name, type, entries, size, refusal }) =>
      h(
        "li",
        { class: "entry" },
        fileIcon({ name, type }),
        h(
          "div",
          null,
          h("span", { class: "name" }, foreign(name || "New folder")),
          refusal && h("p", { class: "detail bad" }, refusal),
        ),
        hint([type === "folder" && `${count(entries.filter(isFile).length, "file")}, `, bytes(size)]),
      ),
    );
  const more = items.length > MOST_LISTED && h("li", null, hint(`And ${count(items.length - MOST_LISTED, "other")}.`));
  return h("ul", { class: "files", tabIndex: 0, "aria-label": "Chosen files" }, rows, more);
}

/** @param {{picked: Entry[], close: () => void}} props */
function UploadForm({ picked, close }) {
  const { account } = useApp();
  const [taken, setTaken] = useState(/** @type {string[]} */ ([]));
  const [wraps, setWraps] = useState(false);
  const { entries, hidden, left } = useMemo(() => select(picked, taken), [picked, taken]);
  const separate = useMemo(() => itemsOf(picked, taken), [picked, taken]);
  // The picker that had the focus is gone.
  const form = useInitialFocus("[type=submit]");

  // A folder cannot have two entries of one name.
  const canWrap = separate.length > 1 && rootsOf(entries).length === separate.length;
  /** @type {Item[]} */
  const items = wraps && canWrap ? [{ name: "", type: "folder", entries, size: sizeOf(entries) }] : separate;
  const ahead = pendingJobs();
  const refusals = quotaRefusals(account.data, [...ahead, ...items]).slice(ahead.length);
  const checked = items.map((item, at) => ({ ...item, refusal: refusals[at] }));
  const { fitting = [], refused = [] } = Object.groupBy(checked, ({ refusal }) => (refusal ? "refused" : "fitting"));
  const only = items.length === 1 ? items[0] : undefined;

  /** @param {import("../parts/forms.js").Values} value */
  async function onSubmit(value) {
    // Only a name that was typed may replace that of an existing pin.
    const options = { ...optionsFrom(value), name: editFrom(value, only?.name ?? "").name ?? "" };
    enqueue(fitting.map((item) => ({ ...item, name: options.name || item.name, options })));
    close();
  }
  const submit =
    refused.length && fitting.length ? `Upload ${number(fitting.length)} of ${number(items.length)}` : "Start upload";
  const excess = `${only ? "This" : `${number(refused.length)} of these`} cannot fit your quota${ahead.length ? " beside the queued uploads" : ""}, and will not be sent. Unpin something, or ask for a larger quota.`;
  return h(
    "div",
    { ref: form },
    h(
      Form,
      { submit, onSubmit, onCancel: close, disabled: !fitting.length },
      items.length > 1 && hint(`${count(items.length, "pin")}, ${bytes(sizeOf(entries))}`),
      itemList([...refused, ...fitting]),
      refused.length > 0 && failure(new Error(excess)),
      canWrap &&
        h(
          "div",
          { onChange: () => setWraps(!wraps) },
          checkbox("Put them in one folder.", "wrap", "They get one pin and one link.", wraps),
        ),
      only && field("Name", { name: "name", required: !only.name, defaultValue: only.name }),
      hidden.length > 0 && h(HiddenFiles, { hidden, left, taken, onChange: setTaken }),
      h("details", null, h("summary", null, "Copies and expiry"), h("div", { class: "stack" }, h(OptionFields, null))),
    ),
  );
}

/** @param {(entries: Entry[]) => void} onEntries */
const dropZone = (onEntries) =>
  h(DropZone, { title: "Drop files or folders here", advice: "Each becomes a pin under its own name.", onEntries });

/** While this button is shown, files can also be dropped anywhere on the page. */
export function UploadButton() {
  const { notify } = useApp();
  const [picked, setPicked] = useState(/** @type {Entry[] | undefined} */ (undefined));
  useEffect(() => {
    /** @param {DragEvent} event */
    function onDrop({ dataTransfer }) {
      if (!dataTransfer?.types.includes("Files") || document.querySelector("dialog[open]")) return;
      droppedEntries(dataTransfer).then(setPicked, (error) => notify({ text: error.message, failed: true }));
    }
    addEventListener("drop", onDrop);
    return () => removeEventListener("drop", onDrop);
  }, [notify]);
  /** @param {() => void} close */
  const content = (close) =>
    picked?.length
      ? h(UploadForm, { picked, close })
      : h(
          "div",
          { class: "stack" },
          dropZone(setPicked),
          h("div", { class: "actions end" }, h("button", { type: "button", onClick: close }, "Cancel")),
        );
  return h(
    Fragment,
    null,
    h("button", { type: "button", class: "primary with-icon", onClick: () => setPicked([]) }, icon("add"), "Upload"),
    picked && h(Dialog, { title: "Upload", content, onClose: () => setPicked(undefined) }),
  );
}

/** The view of a token that may pin, but cannot see the pins. */
export function Upload() {
  const [picked, setPicked] = useState(/** @type {Entry[]} */ ([]));
  return h(
    Fragment,
    null,
    heading("Upload", h(NewPinButton, null)),
    picked.length
      ? h("div", { class: "card" }, h(UploadForm, { picked, close: () => setPicked([]) }))
      : dropZone(setPicked),
  );
}
