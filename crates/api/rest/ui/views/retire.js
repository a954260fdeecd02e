// Retires a peer that is gone for good: replaces its copies, shows them arrive, and removes it.

import { hasCode, object, request } from "../lib/api.js";
import { useApp } from "../lib/context.js";
import { count, withShards } from "../lib/format.js";
import { useLoad } from "../lib/load.js";
import { linkTo } from "../lib/route.js";
import { judge } from "../lib/verdict.js";
import { Copyable, failure, foreign, hint, loaded, warning } from "../parts/basics.js";
import { peerName, problemList } from "../parts/cluster.js";
import { closable } from "../parts/dialog.js";
import { Form } from "../parts/forms.js";
import { useRef, useState } from "../vendor/hooks.js";
import { h } from "../vendor/preact.js";

/** @import { Drain, Health, Member, PeerContent } from "../lib/types.js" */

/** @param {number} number @param {string} title */
const step = (number, title) => h("p", null, h("strong", null, `Step ${number} of 3: ${title}`));

/** @param {string} peer @param {AbortSignal} signal @returns {Promise<Partial<Drain> & {pins_left: number}>} */
async function readDrain(peer, signal) {
  try {
    return await object("GET", `peers/${peer}/drain`, { signal });
  } catch (error) {
    // A silent peer without pins is unknown to the planner.
    if (hasCode(error, 404)) return { pins_left: 0, silent: true };
    throw error;
  }
}

/** Warns of the pins whose content may be on the silent peer alone. @param {Health | undefined} health @param {string} advice */
const withoutCopy = (health, advice) =>
  health?.no_copy
    ? h(
        "p",
        { class: "note bad" },
        h(
          "a",
          { href: linkTo("pins", { filter: "no_copy" }) },
          `${count(health.no_copy, "pin has", "pins have")} no copy on any running peer.`,
        ),
        ` ${advice}`,
      )
    : null;

/** Whether Raft can change nothing, because too few of its voters run. @param {Member} own @param {Health | undefined} health */
function lacksMajority(own, health) {
  const voters = own.raft?.members.filter(({ role }) => role === "voter") ?? [];
  const down = voters.filter(({ peer }) => health?.peers?.some((other) => other.peer === peer && !other.up));
  return down.length > 0 && 2 * down.length >= voters.length;
}

/** @param {{peer: PeerContent, close: () => void}} props */
function Removed({ peer, close }) {
  const health = useLoad(
    "",
    useApp().tick,
    (signal) => /** @type {Promise<Health>} */ (object("GET", "health/content", { signal })),
  );
  return closable(
    close,
    h("p", null, foreign(peerName(peer)), " is removed. The other peers no longer trust it, or wait for it."),
    loaded(health, (health) => {
      const { tone, title, reason } = judge(health);
      return [
        h("p", { class: `note ${tone}` }, h("strong", null, `${title}. `), foreign(reason)),
        withoutCopy(health, "Add such content again."),
        problemList(health.problems),
      ];
    }),
  );
}

/** @param {{peer: PeerContent, close: () => void}} props */
export function Retire({ peer, close }) {
  const { tick, refresh, health } = useApp();
  const own = useLoad("", 0, (signal) => /** @type {Promise<Member>} */ (object("GET", "id", { signal })));
  const [isRemoved, setRemoved] = useState(false);
  const [refusal, setRefusal] = useState(/** @type {Error | undefined} */ (undefined));
  const most = useRef(1);
  const drain = useLoad("", tick, (signal) => readDrain(peer.peer, signal));
  if (isRemoved) return h(Removed, { peer, close });
  if (!drain.data)
    return closable(
      close,
      loaded(drain, () => null),
    );

  const { draining, silent, pins_left, shards_left, problems } = drain.data;
  most.current = Math.max(most.current, pins_left);
  const remove = () =>
    request("DELETE", `peers/${peer.peer}`, { query: { forget: true } }).then(() => setRemoved(true));
  async function replace() {
    try {
      await request("POST", `peers/${peer.peer}/drain`);
      setRefusal(undefined);
      refresh();
    } catch (error) {
      if (!hasCode(error, 412)) throw error;
      setRefusal(/** @type {Error} */ (error));
    }
  }
  const lost = withoutCopy(
    health.data,
    "If only this peer has that content, bring it back instead, and keep its disk.",
  );
  if (!silent)
    return closable(
      close,
      h("p", { class: "note good" }, "This peer answers again."),
      draining && hint("It is being drained. End the drain to keep it."),
    );
  if (own.data && lacksMajority(own.data, health.data))
    return closable(
      close,
      warning("Raft has no majority, so nothing can change: no pin, no copy and no member."),
      h(
        "p",
        null,
        "Start the peers that are down. If they are gone for good, stop one that is left, and run this there:",
      ),
      h(Copyable, { label: "command", text: "cluster-service state raft recover-from-lost-majority" }),
      lost,
    );
  if (!pins_left) {
    const isSound = health.data?.below_minimum === 0;
    return h(
      Form,
      {
        key: "remove",
        submit: isSound ? "Remove peer" : "Remove it anyway",
        kind: isSound ? "primary" : "danger",
        onSubmit: remove,
        onCancel: close,
      },
      step(3, "remove the peer"),
      isSound
        ? h(
            "p",
            { class: "note good" },
            draining ? "All its copies are replaced." : "No pin needs a new copy in its place.",
          )
        : warning("No copy is left to replace, but it is not sure that every pin has its minimum on the other peers."),
      lost,
      hint("It cannot come back by itself afterwards; cluster-ctl peers add with its address lets it in again."),
    );
  }
  const pins = count(pins_left, "pin counts", "pins count");
  if (!draining && !refusal)
    return h(
      Form,
      { key: "replace", submit: "Replace its copies now", onSubmit: replace, onCancel: close },
      step(1, "replace its copies"),
      h(
        "p",
        null,
        `This peer does not answer, and ${pins} on it. The other peers make new copies from those that are left.`,
      ),
      lost,
      hint("If the peer returns meanwhile, nothing is lost."),
    );
  const anyway = h(
    Form,
    { submit: "Remove it anyway", kind: "danger", onSubmit: remove },
    warning(
      `${pins} on it still. Removing it begins all copies that can be made; the others stay missing until there are enough peers.`,
    ),
  );
  const progress = h("progress", { value: 1 - pins_left / most.current, "aria-label": "Replaced copies" });
  return h(
    "div",
    { class: "stack" },
    step(2, refusal ? "not all its copies can be replaced" : "new copies arrive"),
    failure(refusal ?? drain.error),
    refusal
      ? h(Form, { submit: "Try again", onSubmit: replace })
      : h("div", { class: "fill" }, progress, `${count(pins_left, "pin")} left${withShards(shards_left)}`),
    lost,
    problemList(problems ?? null),
    h("details", { open: Boolean(refusal) || undefined }, h("summary", null, "Remove it without waiting"), anyway),
    h(
      "div",
      { class: "actions end" },
      h("button", { type: "button", onClick: close }, refusal ? "Close" : "Go on in the background"),
    ),
  );
}
