// Tokens: who may do what.

import { list, object, request } from "../lib/api.js";
import { useApp } from "../lib/context.js";
import { NAME } from "../lib/format.js";
import { useLoad } from "../lib/load.js";
import { badge, empty, heading, hint, loaded, table, warning, when } from "../parts/basics.js";
import { closable, DialogButton } from "../parts/dialog.js";
import { checkbox, choice, Form, field } from "../parts/forms.js";
import { useState } from "../vendor/hooks.js";
import { Fragment, h } from "../vendor/preact.js";
import { tokenUsage } from "./token-usage.js";

/** @import { Children, Endpoints, Token } from "../lib/types.js" */

const SCOPES = {
  read: "See pins, sites, peers and health.",
  pin: "Pin, add, retry and restore.",
  unpin: "Unpin, lower the copies, set an earlier expiry.",
  admin: "Everything, including peers and tokens.",
};
const TENANT_SCOPES = {
  ...SCOPES,
  read: "See the tenant's pins, sites and usage.",
  admin: "Everything, including the tenant's tokens.",
};
const LIFETIMES = { "90d": "In 90 days", "1d": "In a day", "30d": "In 30 days", "365d": "In a year", "": "Never" };

/** @param {string | undefined} tenant */
const tokensOf = (tenant) => (tenant ? `tenants/${tenant}/tokens` : "tokens");

/** @param {{tenant?: string, close: () => void}} props */
function NewToken({ tenant, close }) {
  const [usage, setUsage] = useState(/** @type {Children} */ (undefined));
  const [publishes, setPublishes] = useState(false);
  if (usage) return closable(close, usage);
  /** @param {import("../parts/forms.js").Values} value */
  async function onSubmit(value) {
    const scope = [...Object.keys(SCOPES).filter(value), ...(publishes ? [`publish:${value("site")}`] : [])].join(",");
    if (!scope) throw new Error("Choose at least one scope.");
    // A token is shown only once, so nothing may fail after it is made.
    /** @type {Endpoints} */
    const endpoints = await object("GET", "endpoints");
    /** @type {{token: string}} */
    const made = await object("POST", `${tokensOf(tenant)}/${encodeURIComponent(value("name"))}`, {
      query: { scope, expires: value("expires") },
    });
    setUsage(tokenUsage(made.token, scope.split(","), endpoints));
  }
  /** @param {Event} event */
  function onChange(event) {
    const { name, checked } = /** @type {HTMLInputElement} */ (event.target);
    if (name === "publish") setPublishes(checked);
  }
  const scopes = Object.entries(tenant ? TENANT_SCOPES : SCOPES).map(([scope, meaning]) =>
    checkbox(scope, scope, meaning, scope === "read"),
  );
  return h(
    Form,
    { submit: "Create", onSubmit, onCancel: close },
    // A browser would take "." or ".." in the URL for a step in the path.
    field("Name", { name: "name", required: true, pattern: "(?!\\.\\.?$)[\\w.@\\-]{1,64}" }),
    hint("Up to 64 letters, digits and - _ . @. The audit log shows this name."),
    h(
      "fieldset",
      { onChange },
      h("legend", null, "Scopes"),
      scopes,
      checkbox("publish", "publish", "Publish and roll back one site. A build job needs no other scope."),
    ),
    publishes && field("Site to publish", { name: "site", required: true, pattern: NAME }),
    choice("Expires", { name: "expires" }, LIFETIMES),
  );
}

/** @param {Token} token */
function RevokeButton({ name, tenant }) {
  const { notify } = useApp();
  async function revoke() {
    const { headers } = await request("DELETE", `${tokensOf(tenant)}/${encodeURIComponent(name)}`);
    const peers = headers.get("X-Unconfirmed-Peers")?.replaceAll(",", ", ");
    if (peers) notify({ text: `Revoked, but these peers may accept it until they sync: ${peers}`, failed: true });
  }
  /** @param {() => void} close */
  const content = (close) =>
    h(
      Form,
      {
        submit: "Revoke token",
        onCancel: close,
        onSubmit: () => revoke().then(close),
      },
      h("p", null, "Whatever uses this token loses access to every peer. This cannot be undone."),
    );
  return h(DialogButton, { label: "Revoke", kind: "danger", title: `Revoke ${name}`, content });
}

/** @param {{tenant?: string}} props */
export function NewTokenButton({ tenant }) {
  /** @param {() => void} close */
  const content = (close) => h(NewToken, { tenant, close });
  return h(DialogButton, { label: "Create a token", kind: "primary", title: "Create a token", content });
}

/** The tokens of a tenant, or those of the operator. @param {{tenant?: string}} props */
export function TokenTable({ tenant }) {
  const tokens = useLoad("", useApp().tick, async (signal) => {
    /** @type {Token[]} */
    const all = (await list(tokensOf(tenant), { signal })).items;
    return all.filter((token) => token.tenant === tenant);
  });
  /** @param {Token[]} all */
  function show(all) {
    if (!all.length)
      return empty("No tokens yet", "Create one for each script or person, with only the scopes that it needs.");
    return table(all, ({ name }) => name, {
      Name: ({ name }) => h("strong", { class: "name" }, name),
      Scopes: ({ scopes }) =>
        h(
          "div",
          { class: "actions" },
          scopes.map((scope) => h("code", { class: "tag" }, scope)),
        ),
      Created: ({ created }) => when(created),
      "Last used": ({ last_used }) => when(last_used),
      Expires: ({ expires, expired }) => (expired ? badge({ label: "Expired", tone: "warn" }) : when(expires)),
      Actions: (token) => h(RevokeButton, token),
    });
  }
  return loaded(tokens, show);
}

export function Tokens() {
  const { session } = useApp();
  return h(
    Fragment,
    null,
    heading("Tokens", h(NewTokenButton, { tenant: session.tenant })),
    !session.has_password &&
      warning(
        "This API has no password, so whoever reaches it can do everything without a token. Set basic_auth_credentials to close it.",
      ),
    h("div", { class: "card" }, h(TokenTable, { tenant: session.tenant })),
  );
}
