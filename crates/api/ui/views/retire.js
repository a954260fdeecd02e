// Retires a peer that is gone for good: replaces its copies, shows them arrive, and removes it.

import { hasCode, object, request } from "../lib/api.js";
import { useApp } from "../lib/context.js";
import { count } from "../lib/format.js";
import { useLoad } from "../lib/load.js";
import { judge } from "../lib/verdict.js";
import { failure, foreign, hint, loaded, warning } from "../parts/basics.js";
import { peerName, problemList } from "../parts/cluster.js";
import { closable } from "../parts/dialog.js";
import { Form } from "../parts/forms.js";
import { useRef, useState } from "../vendor/hooks.js";
import { h } from "../vendor/preact.js";

/** @import { Drain, Health, PeerContent } from "../lib/types.js" */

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
        problemList(health.problems),
      ];
    }),
  );
}

/** @param {{peer: PeerContent, close: () => void}} props */
export function Retire({ peer, close }) {
  const { tick, refresh } = useApp();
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

  const { draining, silent, pins_left, problems } = drain.data;
  most.current = Math.max(most.current, pins_left);
  const remove = () =>
    request("DELETE", `peers/${peer.peer}`, { query: { forget: true } }).then(() => setRemoved(true));
  const replace = () =>
    request("POST", `peers/${peer.peer}/drain`).then(refresh, (error) =>
      hasCode(error, 412) ? setRefusal(error) : Promise.reject(error),
    );
  const pins = count(pins_left, "pin counts", "pins count");
  if (!silent)
    return closable(
      close,
      h("p", { class: "note good" }, "This peer answers again."),
      draining && hint("It is being drained. End the drain to keep it."),
    );
  if (!pins_left)
    return h(
      Form,
      { key: "remove", submit: "Remove peer", onSubmit: remove, onCancel: close },
      step(3, "remove the peer"),
      h(
        "p",
        { class: "note good" },
        draining ? "All its copies are replaced." : "No pin needs a new copy in its place.",
      ),
      hint("It cannot come back by itself afterwards; cluster-ctl peers add lets it in again."),
    );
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
      hint("If the peer returns meanwhile, nothing is lost."),
    );
  const anyway = h(
    Form,
    { submit: "Remove it anyway", onSubmit: remove },
    warning(
      `${pins} on it still. They lack a copy until another peer can make one, and content that only this peer has is lost.`,
    ),
  );
  return h(
    "div",
    { class: "stack" },
    step(2, refusal ? "its copies cannot be replaced" : "new copies arrive"),
    failure(refusal ?? drain.error),
    !refusal &&
      h(
        "div",
        { class: "fill" },
        h("progress", { value: 1 - pins_left / most.current, "aria-label": "Replaced copies" }),
        `${count(pins_left, "pin")} left`,
      ),
    problemList(problems ?? null),
    h("details", null, h("summary", null, "Remove it without waiting"), anyway),
    h(
      "div",
      { class: "actions end" },
      h("button", { type: "button", onClick: close }, refusal ? "Close" : "Go on in the background"),
    ),
  );
}
