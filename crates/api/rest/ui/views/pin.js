// One pin: its options, holders, errors and history.

import { hasCode, object, request } from "../lib/api.js";
import { useApp } from "../lib/context.js";
import { bytes, factors, withUnits } from "../lib/format.js";
import { useLoad } from "../lib/load.js";
import { nameOf, withOwners } from "../lib/pin-pages.js";
import { sizeOf, stateOf, summarize } from "../lib/status.js";
import { useTakedowns } from "../lib/takedowns.js";
import { copyDetails } from "../parts/activity.js";
import {
  badge,
  Copyable,
  card,
  empty,
  facts,
  foreign,
  heading,
  hint,
  loaded,
  table,
  warning,
  when,
} from "../parts/basics.js";
import { AuditGaps, actor, byName, ownerLine, peerName } from "../parts/cluster.js";
import { DialogButton } from "../parts/dialog.js";
import { Action } from "../parts/forms.js";
import { Fragment, h } from "../vendor/preact.js";
import { Content } from "./content.js";
import { EditPin } from "./pin-forms.js";
import { RestoreButton, restore } from "./removed.js";
import { ShardMap } from "./shards.js";
import { ForcedUnpin, TakeDownButton, undoButton } from "./takedowns.js";

/** @import { Audit, Owner, Pin, PinStatus } from "../lib/types.js" */

/** @typedef {Pin & {owners?: Owner[]}} OwnedPin */

/** @param {string} cid @param {boolean} isOperator @param {AbortSignal} signal @returns {Promise<{pin?: OwnedPin, tag: string}>} */
async function readPin(cid, isOperator, signal) {
  try {
    const response = await request("GET", `allocations/${cid}`, { signal });
    const found = [await response.json()];
    const [pin] = isOperator ? await withOwners(found, signal) : found;
    // A reverse proxy that compresses marks the tag as weak.
    return { pin, tag: (response.headers.get("ETag") ?? "").replace(/^W\/|"/g, "") };
  } catch (error) {
    if (hasCode(error, 404)) return { tag: "" };
    throw error;
  }
}

/** @param {Pin} pin @param {PinStatus | undefined} status */
function options(pin, status) {
  const size = sizeOf(status);
  const metadata = Object.entries(pin.metadata ?? {});
  return h(
    "div",
    { class: "columns" },
    card(
      "Pin",
      facts([
        ["Status", status ? badge(summarize(status).state) : "…"],
        ["Size", size ? bytes(size) : "Not known yet"],
        ["Copies", factors(pin)],
        ["Mode", pin.mode],
        ["Changed", when(pin.timestamp)],
        ["Expires", when(pin.expire_at)],
      ]),
    ),
    card(
      "Metadata",
      metadata.length
        ? facts(metadata.map(([key, value]) => [key, foreign(value)]))
        : hint("This pin has no metadata."),
    ),
  );
}

/** @param {PinStatus} status */
function holders(status) {
  const copies = Object.entries(status.peer_map ?? {})
    .map(([peer, copy]) => ({ ...copy, peer }))
    .filter((copy) => copy.surplus || (copy.status !== "remote" && copy.status !== "unpinned"))
    .sort(byName);
  if (!copies.length) return hint("No peer holds this content.");
  return table(copies, ({ peer }) => peer, {
    Peer: (copy) => h("strong", { class: "name" }, foreign(peerName(copy))),
    Status: (copy) => badge(copy.surplus ? { label: "Surplus copy", tone: "plain" } : stateOf(copy.status)),
    Since: ({ timestamp }) => when(timestamp),
    Details: (copy) => copyDetails(copy, status),
  });
}

/** @param {Audit} audit */
function history(audit) {
  const changes = audit.entries?.length
    ? table(audit.entries, (_, index) => index, {
        When: ({ time }) => when(time),
        Who: actor,
        Action: ({ action, detail }) => [action, detail && h("p", { class: "detail" }, foreign(detail))],
        Through: (entry) => foreign(peerName(entry)),
      })
    : hint("The audit log has no change of this pin.");
  return [h(AuditGaps, { audit }), changes];
}

/** @param {{pin: OwnedPin, tag: string, troubled: boolean, isDenied: boolean, isSharded: boolean}} props */
function PinActions({ pin, tag, troubled, isDenied, isSharded }) {
  const { cid, owners = [] } = pin;
  const { may } = useApp();
  const retry = () => request("POST", `pins/${pin.cid}/recover`).then(() => ({ text: "The peers try again." }));
  async function unpin() {
    await request("DELETE", `pins/${pin.cid}`);
    return { text: `Unpinned ${pin.name || pin.cid}`, undo: may("pin") ? () => restore(pin.cid) : undefined };
  }
  return h(
    Fragment,
    null,
    may("pin") && troubled && h(Action, { label: "Retry", run: retry }),
    may("pin") &&
      (pin.type === "pin" || isSharded) &&
      h(DialogButton, { label: "Edit", title: "Edit pin", content: (close) => h(EditPin, { pin, tag, close }) }),
    owners.length
      ? may("admin") &&
          h(DialogButton, {
            label: "Unpin",
            kind: "danger",
            title: "Unpin for all owners",
            content: (close) => h(ForcedUnpin, { cid, owners, isDenied, close }),
          })
      : may("unpin") && h(Action, { label: "Unpin", kind: "danger", run: unpin }),
  );
}

/** @param {{cid: string, path: string}} props */
export function PinDetails({ cid, path }) {
  const { tick, may, session } = useApp();
  const stored = useLoad(cid, tick, (signal) => readPin(cid, !session.tenant, signal));
  const status = useLoad(
    cid,
    tick,
    (signal) => /** @type {Promise<PinStatus>} */ (object("GET", `pins/${cid}`, { query: { verbose: true }, signal })),
  );
  const { pin, tag = "" } = stored.data ?? {};
  const takedown = useTakedowns().of(pin?.cid ?? cid);
  // Every peer searches its log for this, so it is read again only when the pin has changed.
  const audit = useLoad(
    `${cid} ${stored.data?.tag}`,
    0,
    async (signal) => stored.data && /** @type {Audit} */ (await object("GET", "audit", { query: { cid }, signal })),
  );
  const troubled = Object.values(status.data?.peer_map ?? {}).some(
    (copy) => copy.error || stateOf(copy.status).tone === "bad",
  );
  const failure = session.tenant && status.data && summarize(status.data).error;
  const forget = () => request("DELETE", `pins/${cid}`).then(() => ({ text: "The pin is removed from the list." }));
  const gone = failure
    ? empty(
        "This pin has failed",
        foreign(withUnits(failure)),
        may("unpin") && h(Action, { label: "Remove", run: forget }),
      )
    : empty(
        "This CID is not pinned",
        "If it was unpinned in the last 7 days, it can be restored.",
        may("pin") && h(RestoreButton, { cid }),
      );
  const isComplete = Boolean(status.data && summarize(status.data).held);

  return h(
    Fragment,
    null,
    heading(
      foreign(pin ? nameOf(pin) || "Pin without a name" : status.data?.name || "Pin"),
      pin &&
        h(PinActions, { pin, tag, troubled, isDenied: Boolean(takedown), isSharded: Boolean(status.data?.shards) }),
      may("admin") && !session.tenant && (takedown ? undoButton(takedown) : h(TakeDownButton, { cid })),
    ),
    h(Copyable, { label: "CID", text: cid }),
    loaded(stored, () => [
      takedown &&
        h(
          "p",
          { class: "note bad" },
          "Taken down ",
          when(takedown.time),
          takedown.by && [" by ", foreign(takedown.by)],
          takedown.reason && [": ", foreign(takedown.reason)],
        ),
      pin && failure && warning(foreign(withUnits(failure))),
      pin?.owners?.[0] &&
        card(
          "Owners",
          pin.owners.map((owner) => ownerLine(owner, "")),
        ),
      pin && !takedown && h(Content, { key: path, root: cid, name: nameOf(pin) || cid, path, isComplete }),
      pin ? options(pin, status.data) : h("div", { class: "card" }, gone),
      status.data?.shards && h(ShardMap, { status: status.data, summary: status.data.shards }),
      !(failure && !pin) && card("Holders", loaded(status, holders)),
      card("History", loaded(audit, history)),
    ]),
  );
}
