// Pieces that show peers, problems and changes, shared by several views.

import { queryString } from "../lib/api.js";
import { useApp } from "../lib/context.js";
import { bytes, count, shortId } from "../lib/format.js";
import { h } from "../vendor/preact.js";
import { badge, foreign, warning } from "./basics.js";

/** @import { Audit, AuditEntry, PeerContent, Problem, Query, Session } from "../lib/types.js" */

const NEARLY_FULL = 0.9;

/** @param {{peer: string, peername: string}} peer */
export const peerName = ({ peer, peername }) => peername || shortId(peer);

/** @param {{peer: string, peername: string}} a @param {{peer: string, peername: string}} b */
export const byName = (a, b) => peerName(a).localeCompare(peerName(b), undefined, { numeric: true });

/** @param {PeerContent} peer */
export function peerBadge({ up, draining, retired }) {
  if (retired) return badge({ label: "Retired", tone: "plain" });
  if (!up) return badge(draining ? { label: "Down, draining", tone: "warn" } : { label: "Down", tone: "bad" });
  return badge(draining ? { label: "Draining", tone: "busy" } : { label: "Up", tone: "good" });
}

/** @param {string} label @param {number} share */
export const fillBar = (label, share) =>
  h("progress", { class: share < NEARLY_FULL ? "" : "bad", value: share, "aria-label": label });

/** @param {string} label @param {number} used @param {number} most @param {(value: number, like?: number) => string} say */
export function meter(label, used, most, say = bytes) {
  const share = most ? used / most : 1;
  return h(
    "div",
    { class: "fill" },
    fillBar(label, share),
    h("span", null, `${Math.round(share * 100)}%`),
    h("span", { class: "muted" }, `${say(used, most)} of ${say(most)}`),
  );
}

/** @param {PeerContent} peer */
export function fill(peer, used = peer.bytes) {
  if (!peer.up || !peer.capacity) return h("span", { class: "muted" }, "Not known");
  return meter(`Fill of ${peerName(peer)}`, used, peer.capacity);
}

/** @param {Problem[] | null} problems */
export function problemList(problems) {
  const items = (problems ?? []).map(({ pins, cause, example }) =>
    h(
      "li",
      null,
      pins > 0 && h("strong", null, `${count(pins, "pin")}: `),
      foreign(cause),
      " ",
      example && h("a", { href: `#/pins/${example}` }, "See an example"),
    ),
  );
  return items.length > 0 && h("ul", { class: "problems" }, items);
}

/** @param {AuditEntry} entry */
export const actor = ({ by, token, tenant }) =>
  by
    ? [foreign(by), token && h("span", { class: "muted" }, tenant ? ` (token of ${tenant})` : " (token)")]
    : h("span", { class: "muted" }, "anonymous");

/** @param {{audit: Audit}} props */
export function AuditGaps({ audit }) {
  const peers = useApp().health.data?.peers ?? [];
  const names = (audit.missing ?? []).map((id) => peers.find(({ peer }) => peer === id)?.peername || shortId(id));
  return names.length
    ? warning(["Changes made through these peers are missing, because they gave no log: ", foreign(names.join(", "))])
    : null;
}

/**
 * Content is opened only at the gateway. On the API's origin, its scripts could act as the signed-in user.
 * @param {Session} session @param {string} cid or an address below /ipns/ @param {Query} query
 */
export function gatewayUrl({ gateway, gateway_url }, cid, query) {
  const port = gateway.match(/\/tcp\/(\d+)/)?.[1];
  if (!gateway_url && !port) return "";
  const path = cid.startsWith("/ipns/") ? cid.split("/").map(encodeURIComponent).join("/") : `/ipfs/${cid}`;
  const url = new URL(`${gateway_url || `http://${location.hostname}:${port}`}${path}${queryString(query)}`);
  return url.origin === location.origin ? "" : url.href;
}

/** @param {{cid: string, query?: Query, label?: string}} props */
export function GatewayLink({ cid, query = {}, label = "Open in gateway" }) {
  const href = gatewayUrl(useApp().session, cid, query);
  return href ? h("a", { class: "button", href, target: "_blank", rel: "noopener noreferrer" }, label) : null;
}
