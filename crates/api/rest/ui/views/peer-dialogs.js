// Drain, rebalance and invite.

import { object, request } from "../lib/api.js";
import { useApp } from "../lib/context.js";
import { bytes, copies, count, duration, withShards } from "../lib/format.js";
import { useLoad } from "../lib/load.js";
import { Copyable, foreign, hint, loaded, table, warning } from "../parts/basics.js";
import { fill, peerName, problemList } from "../parts/cluster.js";
import { closable } from "../parts/dialog.js";
import { checkbox, Form } from "../parts/forms.js";
import { useState } from "../vendor/hooks.js";
import { h } from "../vendor/preact.js";

/** @import { Drain, Invitation, PeerContent, Plan } from "../lib/types.js" */

/** @param {{peer: PeerContent, close: () => void}} props */
export function StartDrain({ peer, close }) {
  const onSubmit = () => request("POST", `peers/${peer.peer}/drain`).then(close);
  return h(
    Form,
    { submit: "Start drain", onSubmit, onCancel: close },
    h(
      "p",
      null,
      "Its pins move to other peers, and it gets no new ones. It gives up each copy only once that copy exists elsewhere.",
    ),
    hint("Pins that are on every peer stay. You can end the drain at any time."),
  );
}

/** @param {{peer: PeerContent, close: () => void}} props */
export function DrainProgress({ peer, close }) {
  const drain = useLoad(
    "",
    useApp().tick,
    (signal) => /** @type {Promise<Drain>} */ (object("GET", `peers/${peer.peer}/drain`, { signal })),
  );
  return closable(
    close,
    loaded(drain, (report) => {
      const { silent, safe_to_switch_off, not_known, pins_left, bytes_left, seconds_left, problems } = report;
      if (safe_to_switch_off)
        return [h("p", { class: "note good" }, "This peer is safe to switch off."), problemList(problems)];
      if (not_known) return [warning(`It is not known whether this peer can go: ${not_known}.`), problemList(problems)];
      const time = seconds_left ? `, ${duration(seconds_left)}` : "";
      return [
        warning(
          `${silent ? "This peer does not answer." : "Keep this peer running."} ${count(pins_left, "pin is", "pins are")} left${withShards(report.shards_left)}: about ${bytes(bytes_left)}${time}.`,
        ),
        problemList(problems),
      ];
    }),
  );
}

/** @param {{close: () => void}} props */
export function Rebalance({ close }) {
  const { notify } = useApp();
  // A plan reads many pins, so it is made once and not kept fresh.
  const plan = useLoad("", 0, (signal) => /** @type {Promise<Plan>} */ (object("GET", "rebalance/plan", { signal })));
  if (!plan.data?.copies)
    return closable(
      close,
      loaded(plan, () => h("p", null, "Nothing would move: the fill is even, or the copies must stay where they are.")),
    );
  async function onSubmit() {
    await request("POST", "rebalance");
    notify({ text: "The rebalance has begun." });
    close();
  }
  return h(
    Form,
    { submit: "Start rebalance", onSubmit, onCancel: close },
    h(
      "p",
      null,
      `This moves ${copies(plan.data.copies)} (${bytes(plan.data.bytes)}) from fuller peers to emptier ones.`,
    ),
    table(plan.data.peers ?? [], ({ peer }) => peer, {
      Peer: (peer) => foreign(peerName(peer)),
      Now: (peer) => fill(peer),
      Afterwards: (peer) => fill(peer, peer.bytes_after),
    }),
  );
}

/** @param {{close: () => void}} props */
export function Invite({ close }) {
  const [invitation, setInvitation] = useState(/** @type {Invitation | undefined} */ (undefined));
  if (invitation) {
    return closable(
      close,
      warning("This token is a secret. Whoever has it can join the cluster."),
      h(Copyable, { label: "invitation", text: invitation.word }),
      h("p", null, "Run this on the new machine, and paste the token when it asks:"),
      h(Copyable, {
        label: "commands",
        text: "cluster-service init --ipfs embedded --join - && cluster-service daemon",
      }),
      invitation.notes?.map(hint),
    );
  }
  /** @param {import("../parts/forms.js").Values} value */
  async function onSubmit(value) {
    setInvitation(await object("POST", "peers/invite", { query: { follower: Boolean(value("follower")) } }));
  }
  return h(
    Form,
    { submit: "Create invitation", onSubmit, onCancel: close },
    h(
      "p",
      null,
      "You get an invitation token with which another machine joins as a trusted peer, which holds copies and may change the pinset.",
    ),
    checkbox("Follower only.", "follower", "It holds copies, but cannot change the pinset."),
    hint(
      "Once you invite the first follower, the cluster trusts only the peers that it knows now and those that you invite.",
    ),
  );
}
