// The operator's view of tenants: what each uses, its limits and its tokens.

import { download, list, object, request } from "../lib/api.js";
import { useApp } from "../lib/context.js";
import { bytes, count, NAME, number, parseBytes } from "../lib/format.js";
import { useLoad } from "../lib/load.js";
import { linkTo } from "../lib/route.js";
import { badge, empty, foreign, heading, hint, loaded, table, warning, when } from "../parts/basics.js";
import { meter } from "../parts/cluster.js";
import { DialogButton } from "../parts/dialog.js";
import { Action, checkbox, Form, field } from "../parts/forms.js";
import { useState } from "../vendor/hooks.js";
import { Fragment, h } from "../vendor/preact.js";
import { NewTokenButton, TokenTable } from "./tokens.js";
import { Usage } from "./usage.js";

/** @import { Tenant } from "../lib/types.js" */

const SHOWN = 100;

const COUNTS = /** @type {const} */ ([
  ["max_pins", "Pins", "No limit"],
  ["replication", "Copies of a pin", "Default"],
  ["max_requests", "Requests a second", "No limit"],
]);

/** Makes a tenant, or edits one. @param {{tenant?: Tenant, close: () => void}} props */
function TenantForm({ tenant, close }) {
  const storage = tenant && tenant.max_bytes !== null ? bytes(tenant.max_bytes) : "";
  /** @param {import("../parts/forms.js").Values} value */
  async function onSubmit(value) {
    const name = tenant?.name ?? value("name");
    /** @type {[string, number | null][]} */
    const limits = COUNTS.map(([key]) => [key, value(key) ? Number(value(key)) : null]);
    // The field shows a rounded size, so it is sent only if it was changed.
    if (value("storage") !== storage)
      limits.push(["max_bytes", value("storage") ? parseBytes(value("storage")) : null]);
    await request(tenant ? "PATCH" : "POST", `tenants/${name}`, { body: JSON.stringify(Object.fromEntries(limits)) });
    close();
    location.hash = linkTo("tenants", { name });
  }
  const fields = [
    field("Storage", { name: "storage", placeholder: "No limit", defaultValue: storage }),
    COUNTS.map(([name, label, placeholder]) =>
      field(label, { name, type: "number", min: 0, placeholder, defaultValue: tenant?.[name]?.toString() }),
    ),
  ];
  return h(
    Form,
    { submit: tenant ? "Save" : "Create", onSubmit, onCancel: close },
    !tenant && [
      field("Name", { name: "name", required: true, pattern: NAME }),
      hint("Up to 64 letters, digits and - _ . @."),
    ],
    h("div", { class: "pair" }, fields),
    hint("Give the storage with a unit, such as 400 MB or 5 GiB."),
  );
}

/** @param {Tenant} tenant */
const stateOf = ({ suspended }) =>
  badge(suspended ? { label: "Suspended", tone: "warn" } : { label: "Active", tone: "good" });

export function Tenants() {
  const { tick, may } = useApp();
  const [search, setSearch] = useState("");
  const tenants = useLoad(
    "",
    tick,
    async (signal) => /** @type {Tenant[]} */ ((await list("tenants", { signal })).items),
  );
  /** @param {Tenant[]} all */
  function show(all) {
    if (!all.length)
      return empty("No tenants yet", "A tenant is a team or customer with its own pins, quota and tokens.");
    const found = all.filter(({ name }) => name.toLowerCase().includes(search)).sort((a, b) => b.bytes - a.bytes);
    /** @param {"pins" | "bytes" | "bytes_with_copies"} figure */
    const sum = (figure) => found.reduce((sum, tenant) => sum + tenant[figure], 0);
    const totals = `${count(found.length, "tenant")} with ${count(sum("pins"), "pin")}: ${bytes(sum("bytes"))}, and ${bytes(sum("bytes_with_copies"))} with copies.`;
    return [
      hint(found.length > SHOWN ? `${totals} The largest ${SHOWN} are shown.` : totals),
      table(found.slice(0, SHOWN), ({ name }) => name, {
        Name: ({ name }) => h("a", { class: "name", href: linkTo("tenants", { name }) }, name),
        State: stateOf,
        Stored: (tenant) =>
          tenant.max_bytes === null
            ? bytes(tenant.bytes)
            : meter(`Quota of ${tenant.name}`, tenant.bytes, tenant.max_bytes),
        Pins: ({ pins, max_pins }) => (max_pins === null ? number(pins) : `${number(pins)} of ${number(max_pins)}`),
        "With copies": (tenant) => bytes(tenant.bytes_with_copies, tenant.max_bytes ?? undefined),
        Created: ({ created }) => when(created),
      }),
    ];
  }
  /** @param {() => void} close */
  const content = (close) => h(TenantForm, { close });
  return h(
    Fragment,
    null,
    heading(
      "Tenants",
      h(Action, { label: "Download usage as CSV", run: () => download("usage", "usage.csv", { format: "csv" }) }),
      may("admin") && h(DialogButton, { label: "Create a tenant", kind: "primary", title: "Create a tenant", content }),
    ),
    h(
      "div",
      { class: "filters" },
      field("Search", {
        type: "search",
        onInput: (event) => setSearch(event.currentTarget.value.trim().toLowerCase()),
      }),
    ),
    h("div", { class: "card" }, loaded(tenants, show)),
  );
}

/** @param {Tenant} tenant */
function actions(tenant) {
  const { name, suspended, pins } = tenant;
  async function toggle() {
    await request("PATCH", `tenants/${name}`, { body: JSON.stringify({ suspended: !suspended }) });
    return { text: suspended ? `${name} is active again.` : `${name} is suspended.` };
  }
  /** @param {import("../parts/forms.js").Values} value */
  async function onSubmit(value) {
    await request("DELETE", `tenants/${name}`, { query: { force: Boolean(value("force")) } });
    location.hash = "#/tenants";
  }
  /** @param {() => void} close */
  const removal = (close) =>
    h(
      Form,
      { submit: "Remove tenant", kind: "danger", onSubmit, onCancel: close },
      h("p", null, "Its tokens stop working. Its past usage stays, for billing."),
      pins > 0 &&
        checkbox(`Unpin its ${count(pins, "pin")}.`, "force", "cluster-ctl tenant restore undoes this for 7 days."),
    );
  return [
    h(DialogButton, {
      label: "Edit",
      title: `Limits of ${name}`,
      content: (close) => h(TenantForm, { tenant, close }),
    }),
    h(Action, { label: suspended ? "Resume" : "Suspend", run: toggle }),
    h(DialogButton, { label: "Remove", kind: "danger", title: `Remove ${name}`, content: removal }),
  ];
}

/** @param {{name: string}} props */
export function TenantDetails({ name }) {
  const { tick, may } = useApp();
  const found = useLoad(name, tick, async (signal) => {
    // The name becomes part of API paths, which a crafted link must not be able to steer.
    if (!new RegExp(`^${NAME}$`).test(name)) throw new Error("No tenant can have this name.");
    return /** @type {Tenant} */ (await object("GET", `tenants/${name}`, { signal }));
  });
  const tokens = h(
    "section",
    { class: "card" },
    h("div", { class: "heading" }, h("h2", null, "Tokens"), h(NewTokenButton, { tenant: name })),
    h(TokenTable, { tenant: name }),
  );
  return h(
    Fragment,
    null,
    heading(
      foreign(name),
      found.data && h("a", { class: "button", href: linkTo("pins", { tenant: name }) }, "Show pins"),
      found.data && may("admin") && actions(found.data),
    ),
    loaded(found, (tenant) => [
      tenant.suspended && warning("This tenant is suspended: its tokens are refused, and its pins are kept."),
      h(Usage, { tenant }, may("admin") && tokens),
    ]),
  );
}
