// Takedowns: content that no peer serves.

import { object, request } from "../lib/api.js";
import { useApp } from "../lib/context.js";
import { shortId } from "../lib/format.js";
import { useTakedowns } from "../lib/takedowns.js";
import { empty, foreign, heading, hint, loaded, pinLink, table, warning, when } from "../parts/basics.js";
import { DialogButton } from "../parts/dialog.js";
import { Action, checkbox, Form, field } from "../parts/forms.js";
import { useState } from "../vendor/hooks.js";
import { h } from "../vendor/preact.js";

/** @import { Notice, Owner, Takedown } from "../lib/types.js" */
/** @import { Values } from "../parts/forms.js" */

const reasonField = () => field("Reason", { name: "reason", required: true, pattern: ".*\\S.*", maxLength: 1000 });

/** @param {string} cid @param {string} reason @returns {Promise<Notice>} */
async function takeDown(cid, reason) {
  /** @type {Takedown} */
  const { warnings = [] } = await object("POST", `denied/${cid}`, { query: { reason: reason.trim() } });
  // A failed notice stays until it is dismissed.
  return { text: [`Took down ${shortId(cid)}`, ...warnings].join(". Warning: "), failed: warnings.length > 0 };
}

/** Asks for the CID unless it is given. @param {{cid?: string}} props */
export function TakeDownButton({ cid }) {
  const { notify } = useApp();
  /** @param {() => void} close */
  function content(close) {
    /** @param {Values} value */
    async function onSubmit(value) {
      const target = cid ?? value("cid").trim();
      if (!/^\w+$/.test(target)) throw new Error("Enter only the CID, without a link or a path.");
      notify(await takeDown(target, value("reason")));
      close();
    }
    return h(
      Form,
      { submit: "Stop serving", kind: "danger", onSubmit, onCancel: close },
      h(
        "p",
        null,
        "All peers stop serving this CID, and refuse new uploads of it. Pins and copies stay, so you can undo this.",
      ),
      !cid && field("CID", { name: "cid", required: true }),
      reasonField(),
      hint("The files of a folder stay readable by their own CIDs."),
    );
  }
  const label = cid ? "Take down" : "Take down a CID";
  return h(DialogButton, { label, title: label, kind: "danger", content });
}

/** @param {Takedown} takedown */
export function undoButton({ cid, reason }) {
  async function run() {
    await request("DELETE", `denied/${cid}`);
    return { text: `${shortId(cid)} is served again.`, undo: () => takeDown(cid, reason) };
  }
  return h(Action, { label: "Undo takedown", run });
}

/** @param {{cid: string, owners: Owner[], isDenied: boolean, close: () => void}} props */
export function ForcedUnpin({ cid, owners, isDenied, close }) {
  const { notify } = useApp();
  const [denies, setDenies] = useState(false);
  /** @param {Values} value */
  async function onSubmit(value) {
    const notice = value("deny") ? await takeDown(cid, value("reason")) : undefined;
    await request("DELETE", `pins/${cid}`, { query: { force: true } });
    notify({ ...notice, text: `Unpinned for all owners. ${notice?.text ?? ""}` });
    close();
  }
  const tenants = [...new Set(owners.map(({ tenant }) => tenant))].join(", ");
  return h(
    Form,
    { submit: "Unpin for all", kind: "danger", onSubmit, onCancel: close },
    warning(`This ends the pins of ${tenants} too, and you cannot restore them.`),
    !isDenied && [
      h(
        "div",
        { onChange: () => setDenies(!denies) },
        checkbox("Take it down too.", "deny", "Otherwise it may stay online, and can be uploaded again."),
      ),
      denies && reasonField(),
    ],
  );
}

export function Takedowns() {
  const { may } = useApp();
  /** @param {Map<string, Takedown>} all */
  function show(all) {
    if (!all.size) return empty("No takedowns", "A takedown stops all peers from serving a CID, pinned or not.");
    const newestFirst = [...all.values()].sort((a, b) => Date.parse(b.time) - Date.parse(a.time));
    return table(newestFirst, ({ cid }) => cid, {
      CID: ({ cid }) => pinLink({ cid, name: "" }),
      Reason: ({ reason }) => foreign(reason || "–"),
      Who: ({ by }) => foreign(by || "anonymous"),
      When: ({ time }) => when(time),
      ...(may("admin") && { Actions: undoButton }),
    });
  }
  return [
    heading("Takedowns", may("admin") && h(TakeDownButton, null)),
    h("div", { class: "card" }, loaded(useTakedowns(), show)),
  ];
}
