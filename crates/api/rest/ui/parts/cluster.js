// Pieces that show peers, problems and changes, shared by several views.

import { useApp } from "../lib/context.js";
import { bytes, count, shortId } from "../lib/format.js";
import { gatewayUrl } from "../lib/links.js";
import { linkTo } from "../lib/route.js";
import { h } from "../vendor/preact.js";
import { badge, foreign, warning } from "./basics.js";

/** @import { Audit, AuditEntry, Owner, PeerContent, Problem, Query } from "../lib/types.js" */

const NEARLY_FULL = 0.9;

/** @param {{peer: string, peername: string}} peer */
export const peerName = ({ peer, peername }) => peername || shortId(peer);

/** @param {{peer: string, peername: string}} a @param {{peer: string, peername: string}} b */
export const byName = (a, b) => peerName(a).localeCompare(peerName(b), undefined, { numeric: true });

/** The site is the tag `group`. @param {PeerContent} peer */
export const siteOf = ({ tags }) => tags?.group ?? "";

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

/** @param {Owner} owner @param {string} shown a name that need not be repeated */
export const ownerLine = ({ tenant, name }, shown) =>
  h(
    "p",
    { class: "name" },
    h("a", { href: linkTo("pins", { tenant }) }, tenant),
    name && name !== shown && h("span", { class: "muted" }, " as ", foreign(name)),
  );

/** @param {{cid: string, query?: Query, label?: string, otherwise?: string}} props */
export function GatewayLink({ cid, query = {}, label = "Open in gateway", otherwise }) {
  const href = gatewayUrl(useApp().session, cid, query);
  return href ? h("a", { class: "button", href, target: "_blank", rel: "noopener noreferrer" }, label) : otherwise;
}
