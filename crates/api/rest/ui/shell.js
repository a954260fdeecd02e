// The frame around the views: navigation, the state of the connection, notices and uploads.

import { object } from "./lib/api.js";
import { AppContext } from "./lib/context.js";
import { useLive } from "./lib/live.js";
import { useLoad } from "./lib/load.js";
import { useRoute } from "./lib/route.js";
import { siteOfToken } from "./lib/sites.js";
import { badge, empty, foreign, heading, icon } from "./parts/basics.js";
import { NoticeBar } from "./parts/notice.js";
import { SignOutButton } from "./parts/sign-out.js";
import { UploadPanel } from "./parts/upload-panel.js";
import { useCallback, useEffect, useRef, useState } from "./vendor/hooks.js";
import { h } from "./vendor/preact.js";
import { AuditLog } from "./views/audit.js";
import { Overview } from "./views/overview.js";
import { Peers } from "./views/peers.js";
import { PinDetails } from "./views/pin.js";
import { Pins } from "./views/pins.js";
import { RemovedPins } from "./views/removed.js";
import { Sites } from "./views/sites.js";
import { Takedowns } from "./views/takedowns.js";
import { TenantDetails, Tenants } from "./views/tenants.js";
import { Tokens } from "./views/tokens.js";
import { Upload } from "./views/upload.js";
import { OwnUsage } from "./views/usage.js";

/** @import { Children, Health, Notice, Scope, Session, Tenant } from "./lib/types.js" */
/** @import { Route } from "./lib/route.js" */

/** @param {Route} route */
function tenantViews({ query }) {
  const name = query.get("name");
  return name ? h(TenantDetails, { key: name, name }) : h(Tenants, null);
}

/** @param {Route} route */
function pinViews({ item, query }) {
  if (item === "removed") return h(RemovedPins, null);
  if (item === "takedowns") return h(Takedowns, null);
  return item ? h(PinDetails, { key: item, cid: item, path: query.get("path") ?? "" }) : h(Pins, { query });
}

/**
 * @type {{path: string, title: string, icon: import("./parts/basics.js").IconName, scope: Scope, only?: "operator" | "tenant",
 *   show: (route: Route) => Children}[]}
 */
const VIEWS = [
  { path: "", title: "Overview", icon: "good", scope: "read", only: "operator", show: () => h(Overview, null) },
  { path: "peers", title: "Peers", icon: "peers", scope: "read", only: "operator", show: () => h(Peers, null) },
  { path: "pins", title: "Pins", icon: "pins", scope: "read", show: pinViews },
  { path: "upload", title: "Upload", icon: "add", scope: "pin", show: () => h(Upload, null) },
  { path: "sites", title: "Sites", icon: "sites", scope: "read", show: ({ query }) => h(Sites, { query }) },
  { path: "usage", title: "Usage", icon: "usage", scope: "read", only: "tenant", show: () => h(OwnUsage, null) },
  { path: "tenants", title: "Tenants", icon: "tenants", scope: "read", only: "operator", show: tenantViews },
  { path: "tokens", title: "Tokens", icon: "tokens", scope: "admin", show: () => h(Tokens, null) },
  { path: "audit", title: "Audit", icon: "audit", scope: "admin", show: () => h(AuditLog, null) },
];

const CONNECTION = /** @type {const} */ ({
  connecting: { label: "Connecting", tone: "plain" },
  live: { label: "Live", tone: "good" },
  lost: { label: "Offline", tone: "bad" },
});

/** @param {{session: Session, signOut: () => void}} props */
export function Shell({ session, signOut }) {
  /** @param {Scope} scope */
  const may = (scope) => session.scopes.includes(scope);
  const route = useRoute();
  const { connection, tick, refresh } = useLive(may("read"));
  const [notice, notify] = useState(/** @type {Notice | undefined} */ (undefined));
  const dismiss = useCallback(() => notify(undefined), []);
  // This is costly while many copies are incomplete, so only the views that show it keep it fresh.
  const showsHealth = route.view === "" || route.view === "peers";
  const health = useLoad(String(showsHealth), showsHealth ? tick : 0, async (signal) =>
    may("read") && !session.tenant
      ? /** @type {Health} */ (await object("GET", "health/content", { signal }))
      : undefined,
  );
  const account = useLoad("", tick, async (signal) =>
    may("read") && session.tenant
      ? /** @type {Tenant} */ (await object("GET", `tenants/${session.tenant}`, { signal }))
      : undefined,
  );

  const allowed = VIEWS.filter(
    ({ path, scope, only }) =>
      (may(scope) || (path === "sites" && siteOfToken(session))) &&
      only !== (session.tenant ? "operator" : "tenant") &&
      // Whoever can see the pins uploads from there.
      !(path === "upload" && may("read")),
  );
  // A token with a single view gets it, whichever view the last user has left open.
  const view = route.view && allowed.length > 1 ? allowed.find(({ path }) => path === route.view) : allowed[0];
  const main = useRef(/** @type {HTMLElement | null} */ (null));
  useEffect(() => {
    document.title = `${view?.title ?? "Not available"} · IPFS Cluster`;
    // As after loading a page, keyboard and screen reader go on at the top of the new view.
    if (!main.current?.contains(document.activeElement)) main.current?.focus({ preventScroll: true });
    scrollTo(0, 0);
  }, [view, route.item, route.query.get("name")]);

  const links = allowed.map((each) =>
    h("a", { href: `#/${each.path}`, "aria-current": each === view ? "page" : undefined }, icon(each.icon), each.title),
  );
  const hasSignedIn = session.has_password || session.token;
  const header = h(
    "header",
    null,
    h("div", { class: "brand" }, h("img", { src: "icon.svg", alt: "" }), "IPFS Cluster"),
    h("nav", { "aria-label": "Views" }, links),
    h(
      "div",
      { class: "account" },
      may("read") && badge(CONNECTION[connection]),
      hasSignedIn && h("span", { class: "user" }, foreign(session.tenant || session.name)),
      hasSignedIn && h(SignOutButton, { signOut }),
    ),
  );
  const lost =
    connection === "lost" &&
    h(
      "p",
      { class: "note bad", role: "alert" },
      "The connection to the peer is lost, so what you see may be out of date. Trying again…",
    );
  const unavailable = [
    heading("Not available"),
    empty("There is nothing to show here", "This view does not exist, or your token lacks the scope for it."),
  ];

  return h(
    AppContext.Provider,
    { value: { session, may, health, account, tick, refresh, notify } },
    header,
    h("main", { ref: main, tabIndex: -1, class: connection }, lost, view ? view.show(route) : unavailable),
    h("footer", { class: "dock" }, h(NoticeBar, { notice, dismiss }), h(UploadPanel, null)),
  );
}
