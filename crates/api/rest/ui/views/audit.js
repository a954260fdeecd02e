// Who changed what, when, and through which peer.

import { object } from "../lib/api.js";
import { useApp } from "../lib/context.js";
import { looksLikeCid } from "../lib/format.js";
import { useLoad } from "../lib/load.js";
import { empty, foreign, heading, loaded, pager, pinLink, table, when } from "../parts/basics.js";
import { AuditGaps, actor, peerName } from "../parts/cluster.js";
import { choice, field } from "../parts/forms.js";
import { useState } from "../vendor/hooks.js";
import { Fragment, h } from "../vendor/preact.js";

/** @import { Audit } from "../lib/types.js" */

const LIMIT = 100;
const PERIODS = {
  "": "Any time",
  "10m": "Last 10 minutes",
  "1h": "Last hour",
  "24h": "Last 24 hours",
  "168h": "Last 7 days",
};

export function AuditLog() {
  const [{ search, since, until }, setFilter] = useState({ search: "", since: "", until: "" });
  const query = { [looksLikeCid(search) ? "cid" : "name"]: search, since, until, limit: LIMIT };
  // A search can make every peer read its whole log, so only the newest entries are kept fresh.
  const { tick } = useApp();
  const found = useLoad(
    JSON.stringify(query),
    search || until ? 0 : tick,
    (signal) => /** @type {Promise<Audit>} */ (object("GET", "audit", { query, signal })),
  );

  /** @param {Audit} audit */
  function show(audit) {
    const entries = audit.entries ?? [];
    const last = entries[LIMIT - 1]?.time;
    // `until` includes its millisecond, and a bulk request can fill a whole page within one.
    const oldest = last && last === until ? new Date(Date.parse(last) - 1).toISOString() : last;
    const changes = table(entries, (_, index) => index, {
      When: ({ time }) => when(time),
      Who: actor,
      Action: ({ action, detail }) => [foreign(action), detail && h("p", { class: "detail" }, foreign(detail))],
      Pin: ({ cid, name }) => (cid ? pinLink({ cid, name }) : "–"),
      Through: (entry) => foreign(peerName(entry)),
    });
    const pages = pager(
      oldest && `These are ${LIMIT} changes. There may be older ones.`,
      ["Newest", () => setFilter({ search, since, until: "" }), until],
      ["Older", () => setFilter({ search, since, until: oldest ?? "" }), oldest],
    );
    const advice =
      search || since ? "Try a longer period, or another name." : "Every change through the API will be listed here.";
    return [
      h(AuditGaps, { audit }),
      entries.length ? changes : empty("No changes found", advice),
      (oldest || until) && pages,
    ];
  }
  return h(
    Fragment,
    null,
    heading("Audit"),
    h(
      "div",
      { class: "filters" },
      field("Search", {
        type: "search",
        placeholder: "User, token, pin or CID; then Enter",
        onChange: (event) => setFilter({ search: event.currentTarget.value.trim(), since, until: "" }),
      }),
      choice(
        "Period",
        { value: since, onChange: (event) => setFilter({ search, since: event.currentTarget.value, until: "" }) },
        PERIODS,
      ),
    ),
    h("div", { class: "card" }, loaded(found, show)),
  );
}
