// Making and editing a pin.

import { hasCode, object } from "../lib/api.js";
import { useApp } from "../lib/context.js";
import { copies, isTime, localTime } from "../lib/format.js";
import { hint } from "../parts/basics.js";
import { DialogButton } from "../parts/dialog.js";
import { Form, field } from "../parts/forms.js";
import { useState } from "../vendor/hooks.js";
import { Fragment, h } from "../vendor/preact.js";

/** @import { Pin } from "../lib/types.js" */
/** @import { Values } from "../parts/forms.js" */

/** @param {Pin} [pin] */
const expiryOf = (pin) => (pin && isTime(pin.expire_at) ? localTime(pin.expire_at) : "");

/** @param {{pin?: Pin}} props the values to begin with */
export function OptionFields({ pin }) {
  const { session, account } = useApp();
  const most = account.data?.replication;
  /** @param {string} label @param {string} name @param {number | undefined} value */
  const factor = (label, name, value) =>
    field(label, { name, type: "number", min: -1, placeholder: "Default", defaultValue: value?.toString() });
  return h(
    Fragment,
    null,
    h(
      "div",
      { class: "pair" },
      factor("Minimum copies", "min", pin?.replication_factor_min),
      factor("Maximum copies", "max", pin?.replication_factor_max),
    ),
    most
      ? hint(`You can have up to ${copies(most)}.`)
      : !session.tenant && hint("Enter -1 in both to keep a copy on every peer."),
    field("Expires (optional)", { name: "expires", type: "datetime-local", step: 1, defaultValue: expiryOf(pin) }),
  );
}

/** The name and what `OptionFields` hold, as query parameters. @param {Values} value */
export function optionsFrom(value) {
  return {
    name: value("name"),
    // One factor alone would be paired with the default of the other, which may be -1.
    "replication-min": value("min") || value("max"),
    "replication-max": value("max") || value("min"),
    "expire-at": value("expires") && new Date(value("expires")).toISOString(),
  };
}

/** What was typed into `OptionFields`, as an edit. @param {Values} value @param {string} offered the name that the form began with */
export function editFrom(value, offered) {
  const options = optionsFrom(value);
  return {
    // An input drops line breaks.
    name: options.name === offered.replace(/[\r\n]/g, "") ? undefined : options.name,
    replication_factor_min: Number(options["replication-min"]) || undefined,
    replication_factor_max: Number(options["replication-max"]) || undefined,
    expire_at: options["expire-at"] || undefined,
  };
}

/** @param {{close: () => void}} props */
function NewPin({ close }) {
  const { may, notify } = useApp();
  /** @param {Values} value */
  async function onSubmit(value) {
    const parts = value("cid").trim().split("/").filter(Boolean);
    if (parts.some((part) => part === "." || part === "..")) throw new Error("A path cannot contain . or ..");
    if (!["ipfs", "ipns", "ipld"].includes(parts[0] ?? "")) parts.unshift("ipfs");
    // Pinning again would silently replace all options of the existing pin.
    const options = { query: optionsFrom(value), headers: { "If-None-Match": "*" } };
    /** @type {Pin} */
    const pin = await object("POST", `pins/${parts.map(encodeURIComponent).join("/")}`, options).catch((error) => {
      throw hasCode(error, 412)
        ? new Error("This content is pinned already. Search for its CID to edit the pin.")
        : error;
    });
    close();
    notify({ text: "The pin is made. The peers now fetch its content." });
    if (may("read")) location.hash = `#/pins/${pin.cid}`;
  }
  return h(
    Form,
    { submit: "Pin", onSubmit, onCancel: close },
    field("CID or IPFS path", { name: "cid", required: true, pattern: ".*\\w.*" }),
    field("Name", { name: "name" }),
    h(OptionFields, null),
  );
}

export function NewPinButton() {
  return h(DialogButton, {
    label: "Pin a CID",
    title: "Pin a CID",
    content: (close) => h(NewPin, { close }),
  });
}

/** @param {{pin: Pin, tag: string, close: () => void}} props */
export function EditPin(props) {
  // The version that the form was opened with, so that a change by somebody else is noticed.
  const [{ pin, tag }] = useState(props);
  /** @param {Values} value */
  async function onSubmit(value) {
    const edit = editFrom(value, pin.name);
    // A local time is ambiguous when clocks go back, so an untouched expiry is not sent.
    const isSame = Date.parse(value("expires")) === Date.parse(expiryOf(pin));
    const { replication_factor_min = 0, replication_factor_max = 0, expire_at = null } = edit;
    const whole = {
      ...edit,
      replication_factor_min,
      replication_factor_max,
      expire_at: isSame ? undefined : expire_at,
    };
    await object("PATCH", `pins/${pin.cid}`, {
      body: JSON.stringify(whole),
      headers: { "If-Match": `"${tag}"` },
    }).catch((error) => {
      throw hasCode(error, 412)
        ? new Error("Somebody else has changed this pin meanwhile. Cancel, and edit it again.")
        : error;
    });
    props.close();
  }
  return h(
    Form,
    { submit: "Save", onSubmit, onCancel: props.close },
    field("Name", { name: "name", defaultValue: pin.name }),
    h(OptionFields, { pin }),
    !useApp().may("unpin") &&
      hint("Your token cannot lower the copies or bring the expiry forward: that needs the scope unpin."),
  );
}
