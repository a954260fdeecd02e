// Links to content that open from where the user is.

import { queryString } from "./api.js";

/** @import { Query, Session } from "./types.js" */

export const NO_ADDRESS =
  "No public address of a gateway is known. The operator can set cluster.gateway_url, or a domain in api.https.";

/** @param {string} url */
export const isLoopback = (url) => /^(127\.[\d.]+|\[::1\]|(.+\.)?localhost)$/.test(new URL(url).hostname);

/** @param {string} gateway the multiaddress on which it listens */
function listenUrl(gateway) {
  const [, host, port] = gateway.match(/^\/\w+\/([^/]+)\/tcp\/(\d+)/) ?? [];
  // Where the page has HTTPS, nothing suggests that a port for plain HTTP is open too.
  if (!host || (location.protocol === "https:" && !isLoopback(location.href))) return "";
  if (host === "0.0.0.0" || host === "::") return `http://${location.hostname}:${port}`;
  return `http://${host.includes(":") ? `[${host}]` : host}:${port}`;
}

/**
 * Content is opened only at the gateway. On the API's origin, its scripts could act as the signed-in user.
 * @param {Session} session @param {string} cid or an address below /ipns/ @param {Query} [query]
 * @returns {string} empty if there is no link that would open
 */
export function gatewayUrl({ gateway, gateway_url }, cid, query = {}) {
  const base = gateway_url || listenUrl(gateway);
  if (!base || (isLoopback(base) && !isLoopback(location.href))) return "";
  const path = cid.startsWith("/ipns/") ? cid.split("/").map(encodeURIComponent).join("/") : `/ipfs/${cid}`;
  const url = new URL(`${base}${path}${queryString(query)}`);
  return url.origin === location.origin ? "" : url.href;
}
