// The list of sites, and of the names that the cluster follows.

import { list } from "../lib/api.js";
import { useApp } from "../lib/context.js";
import { number } from "../lib/format.js";
import { useLoad } from "../lib/load.js";
import { mayPublishAll, siteLink, siteOfToken } from "../lib/sites.js";
import { badge, Copyable, empty, foreign, heading, loaded, pager, table, when } from "../parts/basics.js";
import { GatewayLink } from "../parts/cluster.js";
import { choice, field } from "../parts/forms.js";
import { useRef, useState } from "../vendor/hooks.js";
import { Fragment, h } from "../vendor/preact.js";
import { Publisher } from "./publish.js";
import { SiteDetails, versionSize } from "./site.js";

/** @import { Site } from "../lib/types.js" */

const PAGE = 50;
/** The list comes whole, so a long one is read less often: once a minute for 10,000 names. */
const FRESH_MS_PER_NAME = 6;

/** @type {Record<string, (site: Site) => boolean>} */
const KINDS = {
  All: () => true,
  Published: ({ followed }) => !followed,
  Followed: ({ followed }) => followed,
  "With a warning": ({ notes }) => notes.length > 0,
};

/** The last changed come first. */
function useSites() {
  const last = useRef({ until: 0, sites: /** @type {Site[]} */ ([]) });
  return useLoad("", useApp().tick, async (signal) => {
    if (performance.now() < last.current.until) return last.current.sites;
    const sites = /** @type {Site[]} */ ((await list("names", { signal })).items)
      .map((site) => ({
        ...site,
        versions: site.versions.slice(0, 1),
        changed: Date.parse(site.versions[0]?.time ?? "") || 0,
      }))
      .sort((a, b) => b.changed - a.changed);
    last.current = { sites, until: performance.now() + sites.length * FRESH_MS_PER_NAME };
    return sites;
  });
}

/** @param {Site[]} sites @param {boolean} withTenants */
const siteTable = (sites, withTenants) =>
  table(sites, siteLink, {
    Name: (site) => [
      h("a", { class: "name", href: siteLink(site) }, foreign(site.name)),
      site.followed && badge({ label: "Followed", tone: "plain" }),
      site.domains.length > 0 && h("p", { class: "detail name" }, site.domains.join(", ")),
      site.notes.map((note) => h("p", { class: "detail warn" }, foreign(note))),
    ],
    ...(withTenants && { Tenant: ({ tenant }) => tenant || "–" }),
    Address: ({ name, address }) =>
      h("div", { class: "brief" }, h(Copyable, { label: `address of ${name}`, text: address })),
    Version: ({ versions: [current], fetching }) => [
      current?.version || "–",
      " ",
      current?.withdrawn && badge({ label: "Withdrawn", tone: "bad" }),
      fetching && badge({ label: "Fetching", tone: "busy" }),
    ],
    Size: ({ versions: [current] }) => versionSize(current),
    Changed: ({ versions: [current] }) => when(current?.time ?? ""),
    Gateway: ({ address, versions }) =>
      versions.length > 0 && h(GatewayLink, { cid: address, label: "Open", otherwise: "No public address" }),
  });

function SiteList() {
  const { session } = useApp();
  const [filter, setFilter] = useState({ search: "", kind: "All", page: 0 });
  const sites = useSites();
  /** @param {Partial<typeof filter>} change */
  const set = (change) => setFilter((old) => ({ ...old, page: 0, ...change }));
  /** @param {Site} site */
  const matches = (site) =>
    KINDS[filter.kind]?.(site) &&
    ([site.name, session.tenant ? "" : site.tenant, ...site.domains].some((text) =>
      text.toLowerCase().includes(filter.search),
    ) ||
      // A short word is found in many addresses by chance.
      (filter.search.length > 6 && site.address.includes(filter.search)));
  /** @param {Site[]} all */
  function show(all) {
    if (!all.length)
      return empty(
        "No sites yet",
        "A site keeps one address while its content changes, and can go back to an earlier version.",
      );
    const found = all.filter(matches);
    if (!found.length) return empty("No site matches", "Try another name, domain or address.");
    const page = Math.min(filter.page, Math.ceil(found.length / PAGE) - 1);
    const [from, to] = [page * PAGE, Math.min((page + 1) * PAGE, found.length)];
    return [
      siteTable(found.slice(from, to), !session.tenant && all.some(({ tenant }) => tenant)),
      found.length > PAGE &&
        pager(
          `${number(from + 1)} to ${number(to)} of ${number(found.length)}`,
          ["Previous", () => set({ page: page - 1 }), page > 0],
          ["Next", () => set({ page: page + 1 }), to < found.length],
        ),
    ];
  }
  const filters = h(
    "div",
    { class: "filters" },
    field("Search", {
      type: "search",
      placeholder: session.tenant ? "Name, domain or address" : "Name, domain, address or tenant",
      onInput: (event) => set({ search: event.currentTarget.value.trim().toLowerCase() }),
    }),
    choice(
      "Show",
      { onChange: (event) => set({ kind: event.currentTarget.value }) },
      Object.fromEntries(Object.keys(KINDS).map((kind) => [kind, kind])),
    ),
  );
  const name = siteOfToken(session);
  return h(
    Fragment,
    null,
    heading(
      "Sites",
      name && h("a", { class: "button primary", href: siteLink({ name, tenant: "" }) }, "Publish your site"),
    ),
    mayPublishAll(session) && h(Publisher, null),
    Boolean(sites.data?.length) && filters,
    h("div", { class: "card" }, loaded(sites, show)),
  );
}

/** @param {{query: URLSearchParams}} props */
export function Sites({ query }) {
  const { may, session } = useApp();
  // A token that cannot list sites goes straight to its own.
  const [name, tenant] = may("read") ? [query.get("name"), query.get("tenant")] : [siteOfToken(session)];
  if (!name) return h(SiteList, null);
  const id = { name, tenant: tenant || session.tenant || "" };
  return h(SiteDetails, { key: siteLink(id), id });
}
