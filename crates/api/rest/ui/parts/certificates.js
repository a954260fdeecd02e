// The state of the certificates for HTTPS.

import { list } from "../lib/api.js";
import { useApp } from "../lib/context.js";
import { useLoad } from "../lib/load.js";
import { h } from "../vendor/preact.js";
import { badge, foreign, when } from "./basics.js";
import { Action } from "./forms.js";

/** @import { Certificate } from "../lib/types.js" */

export function useCertificates() {
  const { tick, may } = useApp();
  return useLoad("", tick, async (signal) =>
    may("read") ? /** @type {Certificate[]} */ ((await list("certificates", { signal })).items) : [],
  );
}

/** @param {string | null | undefined} time */
const isAhead = (time, byMs = 0) => Date.parse(time ?? "") > Date.now() + byMs;

/** @param {Certificate | undefined} certificate */
export const isValid = (certificate) => isAhead(certificate?.expires);

/** @param {Certificate} certificate */
export const isFailing = ({ error, expires }) => Boolean(error || (expires && !isAhead(expires)));

/** @param {Certificate} certificate @returns {import("../lib/status.js").State} */
function stateOf({ error, expires }) {
  if (isAhead(expires)) return error ? { label: "Renewal failed", tone: "warn" } : { label: "Valid", tone: "good" };
  if (expires) return { label: "Expired", tone: "bad" };
  return error ? { label: "No certificate", tone: "bad" } : { label: "Ordering", tone: "busy" };
}

/** @param {{certificate: Certificate, retry: () => Promise<unknown>}} props */
export function CertificateState({ certificate, retry }) {
  const { may } = useApp();
  const { expires, next_order, error, remedy } = certificate;
  const run = () => retry().then(() => ({ text: "The peers try again, unless the authority has told them to wait." }));
  return h(
    "div",
    { class: "certificate" },
    h(
      "div",
      { class: "actions" },
      badge(stateOf(certificate)),
      expires && h("span", { class: "muted" }, isAhead(expires) && "expires ", when(expires)),
      error &&
        next_order &&
        h("span", { class: "muted" }, "next attempt ", isAhead(next_order, 15_000) ? when(next_order) : "shortly"),
    ),
    error && h("p", null, "Cause: ", foreign(error)),
    remedy && h("p", null, "Remedy: ", foreign(remedy)),
    error && next_order && may("admin") && h(Action, { label: "Retry now", run }),
  );
}
