// One site or followed name: its address, versions and domains.

import { object, request } from "../lib/api.js";
import { useApp } from "../lib/context.js";
import { bytes, count, duration } from "../lib/format.js";
import { gatewayUrl, NO_ADDRESS } from "../lib/links.js";
import { useLoad } from "../lib/load.js";
import { linkTo } from "../lib/route.js";
import { endpoint, findSite, isOwn, mayPublish } from "../lib/sites.js";
import {
  badge,
  Copyable,
  card,
  empty,
  foreign,
  heading,
  hint,
  identifier,
  loaded,
  table,
  warning,
  when,
} from "../parts/basics.js";
import { GatewayLink } from "../parts/cluster.js";
import { DialogButton } from "../parts/dialog.js";
import { Action, Form, field } from "../parts/forms.js";
import { Fragment, h } from "../vendor/preact.js";
import { Domains } from "./domains.js";
import { Publisher } from "./publish.js";

/** @import { Site, SiteId, Version } from "../lib/types.js" */

/** @param {Version | undefined} version */
export const versionSize = (version) => (typeof version?.size === "number" ? bytes(version.size) : "–");

/** @param {Site} site @param {number} version */
async function rollBack(site, version) {
  /** @param {number} version @returns {Promise<Site>} */
  const restore = (version) => object("POST", ...endpoint(site, "/rollback", { version: String(version) }));
  const { notes, versions } = await restore(version);
  const before = versions[1];
  return {
    text: [`Rolled ${site.name} back to version ${version}`, ...notes].join("; "),
    undo: before && !before.withdrawn ? () => restore(before.version) : undefined,
  };
}

/** @param {{site: Site}} props */
function Versions({ site }) {
  const { session } = useApp();
  const { versions, fetching, followed, keep } = site;
  const [current] = versions;
  const rows = fetching ? [fetching, ...versions] : versions;
  if (!rows.length) return card("Versions", hint("There is no version yet."));
  /** @param {Version} row */
  const actions = ({ cid, version }) =>
    h(
      "div",
      { class: "actions" },
      h(GatewayLink, { cid, label: "Open" }),
      mayPublish(session, site) &&
        cid !== current?.cid &&
        h(Action, { label: "Roll back", run: () => rollBack(site, version) }),
    );
  return card(
    "Versions",
    table(rows, ({ version, time, cid }) => `${version} ${time} ${cid}`, {
      Version: (row) =>
        h(
          "div",
          { class: "actions" },
          h("strong", null, row.version || !followed ? `Version ${row.version}` : "Unnumbered"),
          row === fetching && badge({ label: "Fetching", tone: "busy" }),
          row === current && badge({ label: "Current", tone: "good" }),
          row.withdrawn && badge({ label: "Withdrawn", tone: "bad" }),
          row.restores !== null && h("span", { class: "muted" }, `restores ${row.restores}`),
        ),
      Content: ({ cid }) => identifier(cid),
      Size: versionSize,
      [followed ? "Found" : "Published"]: ({ time, by }) => [when(time), by && [" by ", foreign(by)]],
      Actions: (row) => row !== fetching && !row.withdrawn && actions(row),
    }),
    hint(keep > 1 ? `The last ${keep} versions are kept.` : "Only the current version is kept."),
  );
}

/** @param {{site: Site}} props */
function RemoveButton({ site }) {
  const { may, notify } = useApp();
  const { name, followed, versions } = site;
  if (!may(followed ? "unpin" : "admin")) return null;
  /** @param {import("../parts/forms.js").Values} value */
  async function onSubmit(value) {
    if (!followed && value("name") !== name) throw new Error("That is not the name of this site.");
    await request("DELETE", ...endpoint(site, "", { force: true }));
    notify({ text: `Removed ${name}` });
    location.hash = "#/sites";
  }
  const unpins = `This unpins ${count(versions.length, "version")}`;
  const label = followed ? "Stop following" : "Remove site";
  /** @param {() => void} close */
  const content = (close) =>
    h(
      Form,
      { submit: followed ? "Stop and unpin" : "Remove for good", kind: "danger", onSubmit, onCancel: close },
      warning(
        followed
          ? `${unpins}.`
          : `${unpins} and deletes the site's key. Its address and domains stop working, and a new site with this name gets another address. This cannot be undone.`,
      ),
      !followed && field(`Type ${name} to confirm`, { name: "name", required: true, autocapitalize: "none" }),
    );
  return h(DialogButton, { label, kind: "danger", title: `${label} ${name}`, content });
}

/** @param {{id: SiteId}} props */
export function SiteDetails({ id }) {
  const { tick, session } = useApp();
  const found = useLoad("", tick, async (signal) => ({ site: await findSite(id, signal) }));
  const site = found.data?.site;
  const publishes = mayPublish(session, id);
  const about = site && [
    h(Copyable, { label: "address", text: site.address }),
    hint([
      site.followed
        ? `Somebody else publishes this name. The cluster looks for a new version at intervals of ${duration(site.ttl_seconds)}.`
        : "This address stays the same, and leads to the current version.",
      !isOwn(session, id) && [" Tenant: ", h("a", { href: linkTo("tenants", { name: id.tenant }) }, id.tenant)],
    ]),
    !gatewayUrl(session, site.address) && hint(`There is no link. ${NO_ADDRESS}`),
    site.notes.map((note) => warning(foreign(note))),
  ];
  const missing = empty(
    "Nothing is published under this name",
    publishes ? "The first version gives the site its address." : "It may have been removed.",
  );
  return h(
    Fragment,
    null,
    heading(
      foreign(id.name),
      site?.versions[0] && h(GatewayLink, { cid: site.address }),
      site && h(RemoveButton, { site }),
    ),
    loaded(found, () => [
      about ?? h("div", { class: "card" }, missing),
      publishes && h(Publisher, { id }),
      site && h(Versions, { site }),
      site && !site.followed && h(Domains, { site }),
    ]),
  );
}
