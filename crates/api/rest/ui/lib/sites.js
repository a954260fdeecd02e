// Finds sites in the API, which calls them names, and says who may change them.

import { hasCode, object } from "./api.js";
import { NAME } from "./format.js";
import { linkTo } from "./route.js";

/** @import { Query, Session, Site, SiteId } from "./types.js" */

/** @param {SiteId} site */
export const siteLink = ({ name, tenant }) => linkTo("sites", { name, tenant });

/** @param {Session} session */
export const siteOfToken = ({ scopes }) => scopes.find((scope) => scope.startsWith("publish:"))?.split(":")[1];

/** A new version lets an old one go, so it takes both scopes. @param {Session} session */
export const mayPublishAll = ({ scopes }) => scopes.includes("pin") && scopes.includes("unpin");

/** @param {Session} session @param {SiteId} site */
export const isOwn = (session, { tenant }) => tenant === (session.tenant ?? "");

/** @param {Session} session @param {SiteId} site */
export const mayPublish = (session, site) =>
  !site.name.startsWith("/") &&
  (mayPublishAll(session) || (isOwn(session, site) && siteOfToken(session) === site.name.split("~")[0]));

/** The path and options of a request. @param {SiteId} site @param {Query} [query] @returns {[string, {query: Query}]} */
export function endpoint({ name, tenant }, below = "", query = {}) {
  if (name.startsWith("/ipns/")) return ["follows", { query: { path: name, tenant } }];
  // The name becomes part of the path, which a crafted link must not be able to steer.
  if (!new RegExp(`^${NAME}(~\\w+)?$`).test(name)) throw new Error("No site can have this name.");
  return [`names/${name}${below}`, { query: { ...query, tenant } }];
}

/** @param {SiteId} site @param {AbortSignal} signal @returns {Promise<Site | undefined>} */
export async function findSite(site, signal) {
  const [path, options] = endpoint(site);
  return object("GET", path, { ...options, signal }).catch((error) =>
    hasCode(error, 404) ? undefined : Promise.reject(error),
  );
}
