// Policies: where the copies of pins may be.

import { list, object, request } from "../lib/api.js";
import { useApp } from "../lib/context.js";
import { bytes, count, factors, number } from "../lib/format.js";
import { useLoad } from "../lib/load.js";
import { badge, foreign, hint, loaded, table, warning } from "../parts/basics.js";
import { DialogButton } from "../parts/dialog.js";
import { Action, Form, field } from "../parts/forms.js";
import { useState } from "../vendor/hooks.js";
import { h } from "../vendor/preact.js";

/** @import { Policy, PolicyChange, PolicyRules } from "../lib/types.js" */
/** @import { Values } from "../parts/forms.js" */

const LISTS = /** @type {const} */ ([
  ["only", "Only on peers with", "group=eu, group=ch"],
  ["not", "Not on peers with", "role=gateway"],
  ["spread", "Spread over", "group=2, rack"],
]);

/** @param {Values} value @returns {PolicyRules} */
function rulesFrom(value) {
  /** @param {string} name */
  const items = (name) =>
    value(name)
      .split(",")
      .map((item) => item.trim())
      .filter(Boolean);
  return {
    replication_factor_min: Number(value("min") || value("max")),
    replication_factor_max: Number(value("max") || value("min")),
    only: items("only"),
    not: items("not"),
    spread: items("spread"),
  };
}

/** @param {PolicyChange} change */
const moves = ({ pins, bytes: size }) => `This moves ${count(pins, "pin")}${size ? `, about ${bytes(size)}` : ""}.`;

/** @param {{policy?: Policy, taken: string[], close: () => void}} props */
function PolicyForm({ policy, taken, close }) {
  const { notify } = useApp();
  const [plan, setPlan] = useState(/** @type {PolicyChange | undefined} */ (undefined));
  /** @param {Values} value */
  async function onSubmit(value) {
    const name = policy?.name ?? value("name");
    if (!policy && taken.includes(name)) throw new Error("A policy has this name already. Edit that one.");
    const options = { body: JSON.stringify(rulesFrom(value)) };
    if (!plan) {
      /** @type {PolicyChange} */
      const planned = await object("POST", `policies/${name}/plan`, options);
      if (planned.pins || planned.warnings.length) return setPlan(planned);
    }
    await request("POST", `policies/${name}`, options);
    notify({ text: `The policy ${name} is saved.` });
    close();
  }
  /** @param {string} label @param {string} name @param {number | undefined} value */
  const factor = (label, name, value) =>
    field(label, {
      name,
      type: "number",
      min: 1,
      placeholder: "Each pin's own",
      defaultValue: value ? String(value) : "",
    });
  return h(
    Form,
    { submit: plan?.pins ? "Save and move" : plan ? "Save anyway" : "Save", onSubmit, onCancel: close },
    h(
      "div",
      // A plan holds only for the rules that it was made of.
      { class: "stack", onInput: () => setPlan(undefined) },
      !policy && field("Name", { name: "name", required: true, pattern: "[\\w\\-]{1,64}" }),
      h(
        "div",
        { class: "pair" },
        factor("Minimum copies", "min", policy?.rules.replication_factor_min),
        factor("Maximum copies", "max", policy?.rules.replication_factor_max),
      ),
      LISTS.map(([name, label, placeholder]) =>
        field(label, { name, placeholder, defaultValue: policy?.rules[name].join(", ") }),
      ),
    ),
    hint("A policy is no access control: every peer can still read the content."),
    plan?.warnings.map((text) => warning(foreign(`Warning: ${text}.`))),
    Boolean(plan?.pins) && plan && warning(moves(plan)),
  );
}

/** @param {{policy: Policy}} props */
function PolicyActions({ policy }) {
  const { name } = policy;
  async function toggleDefault() {
    await request("PATCH", "settings", { body: JSON.stringify({ default_policy: policy.default ? null : name }) });
    return { text: policy.default ? "New pins get no policy." : `New pins get the policy ${name}.` };
  }
  const remove = () => request("DELETE", `policies/${name}`).then(() => ({ text: `The policy ${name} is removed.` }));
  return h(
    "div",
    { class: "actions" },
    h(DialogButton, {
      label: "Edit",
      title: `Edit ${name}`,
      content: (close) => h(PolicyForm, { policy, taken: [], close }),
    }),
    h(Action, { label: policy.default ? "Unset default" : "Make default", run: toggleDefault }),
    !policy.pins && !policy.default && h(Action, { label: "Remove", run: remove }),
  );
}

/** @param {Policy} policy */
const describe = ({ rules }) =>
  LISTS.filter(([name]) => rules[name].length).map(([name, label]) =>
    h("p", null, `${label} `, foreign(rules[name].join(", "))),
  );

export function Policies() {
  const { may, tick } = useApp();
  const policies = useLoad(
    "",
    tick,
    async (signal) => /** @type {Policy[]} */ ((await list("policies", { signal })).items),
  );
  const taken = (policies.data ?? []).map(({ name }) => name);
  const create = h(DialogButton, {
    label: "Create a policy",
    title: "Create a policy",
    content: (close) => h(PolicyForm, { taken, close }),
  });
  /** @param {Policy[]} all */
  const show = (all) =>
    all.length
      ? table(all, ({ name }) => name, {
          Policy: (policy) => [
            h("strong", { class: "name" }, policy.name),
            policy.default && badge({ label: "Default", tone: "plain" }),
          ],
          Copies: ({ rules }) => (rules.replication_factor_min ? factors(rules) : "Each pin's own"),
          Rules: describe,
          Allows: ({ peers }) => count(peers.length, "peer"),
          Pins: ({ pins }) => number(pins),
          ...(may("admin") && { Actions: (policy) => h(PolicyActions, { policy }) }),
        })
      : hint("A policy keeps pins on certain peers, or spreads them over sites and racks.");
  return h(
    "section",
    { class: "card", "aria-label": "Policies" },
    h("div", { class: "heading" }, h("h2", null, "Policies"), may("admin") && create),
    loaded(policies, show),
  );
}
