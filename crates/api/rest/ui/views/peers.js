// The peers, each with its fill, state and version.

import { list, request } from "../lib/api.js";
import { useApp } from "../lib/context.js";
import { bytes, copies, number } from "../lib/format.js";
import { useLoad } from "../lib/load.js";
import { failure, foreign, heading, hint, identifier, loaded, table } from "../parts/basics.js";
import { byName, fill, peerBadge, peerName, siteOf } from "../parts/cluster.js";
import { Dialog, DialogButton } from "../parts/dialog.js";
import { Action } from "../parts/forms.js";
import { useState } from "../vendor/hooks.js";
import { Fragment, h } from "../vendor/preact.js";
import { followersCard } from "./followers.js";
import { networkCard } from "./network.js";
import { DrainProgress, Invite, Rebalance, StartDrain } from "./peer-dialogs.js";
import { Policies } from "./policies.js";
import { Retire } from "./retire.js";
import { SiteCard } from "./site-loss.js";

/** @import { Followers, Member, Network, PeerContent } from "../lib/types.js" */

/** @param {{peer: PeerContent, retire: () => void}} props */
function PeerActions({ peer, retire }) {
  const { may } = useApp();
  const name = peerName(peer);
  const stop = () => request("DELETE", `peers/${peer.peer}/drain`).then(() => ({ text: `${name} takes pins again.` }));
  const end = may("admin") && peer.draining && h(Action, { label: "End drain", run: stop });
  if (peer.retired) return null;
  if (!peer.up && may("admin"))
    return h("div", { class: "actions" }, h("button", { type: "button", onClick: retire }, "Retire"), end);
  if (!peer.draining) {
    return may("admin")
      ? h(DialogButton, {
          key: "drain",
          label: "Drain",
          title: `Drain ${name}`,
          content: (close) => h(StartDrain, { peer, close }),
        })
      : null;
  }
  return h(
    "div",
    { class: "actions" },
    h(DialogButton, {
      label: "Progress",
      title: `Drain of ${name}`,
      content: (close) => h(DrainProgress, { peer, close }),
    }),
    end,
  );
}

/** @param {PeerContent} peer */
function otherTags({ tags = {} }) {
  const others = Object.entries(tags).filter(([key]) => key !== "group");
  return others.length > 0 && h("p", { class: "muted" }, foreign(others.map((tag) => tag.join("=")).join(" ")));
}

/** A follower has no figures of the content, and nobody has them of a silent peer without pins. @param {Member} member @returns {PeerContent} */
function withoutFigures({ id, peername, error }) {
  return { peer: id, peername, up: !error, draining: false, retired: false, pins: Number.NaN, bytes: 0, capacity: 0 };
}

export function Peers() {
  const { health, may, tick } = useApp();
  // This list waits for silent members, so the table is drawn without it.
  const members = useLoad(
    "",
    tick,
    async (signal) => /** @type {Member[]} */ ((await list("peers", { query: { all: true }, signal })).items),
  );
  const followers = useLoad(
    "",
    tick,
    async (signal) => /** @type {Followers} */ ((await list("followers", { signal })).items[0]),
  );
  const network = useLoad(
    "",
    tick,
    async (signal) => /** @type {Network} */ ((await list("health/network", { signal })).items[0]),
  );
  const volunteers = followers.data?.open ? followers.data.followers : [];
  /** @param {PeerContent} peer */
  const memberOf = ({ peer }) => members.data?.find(({ id }) => id === peer);
  const counted = health.data?.peers ?? [];
  const shown = new Set([...counted, ...volunteers].map(({ peer }) => peer));
  const others = (members.data ?? []).filter(({ id }) => !shown.has(id));
  const known = (health.data || (health.error && members.data)) && [...counted, ...others.map(withoutFigures)];
  // The dialog is not part of the peer's row, which goes when the peer does.
  const [retiring, setRetiring] = useState(/** @type {PeerContent | undefined} */ (undefined));

  const stop = () => request("DELETE", "rebalance").then(() => ({ text: "The rebalance is stopped." }));
  const rebalance = health.data?.rebalancing
    ? h(Action, { label: "Stop rebalance", run: stop })
    : h(DialogButton, { label: "Rebalance", title: "Rebalance", content: (close) => h(Rebalance, { close }) });
  const invite = h(DialogButton, {
    label: "Invite a peer",
    kind: "primary",
    title: "Invite a peer",
    content: (close) => h(Invite, { close }),
  });
  const moving = health.data?.moving_copies
    ? `Moving ${copies(health.data.moving_copies)}, ${bytes(health.data.moving_bytes)}.`
    : "";

  /** @param {PeerContent[]} peers */
  const peerTable = (peers) =>
    table(peers.toSorted(byName), ({ peer }) => peer, {
      Peer: (peer) => [h("strong", { class: "name" }, foreign(peerName(peer))), identifier(peer.peer), otherTags(peer)],
      State: (peer) => {
        const error = memberOf(peer)?.error || memberOf(peer)?.ipfs?.error;
        // Why a dial has failed takes many lines.
        const short = memberOf(peer)?.error ? "It does not answer." : error;
        return [peerBadge(peer), short && h("p", { class: "detail", title: error }, foreign(short))];
      },
      Version: (peer) => memberOf(peer)?.version || "–",
      Pins: ({ pins }) => (Number.isNaN(pins) ? "–" : number(pins)),
      Fill: (peer) => fill(peer),
      ...((may("admin") || peers.some(({ draining }) => draining)) && {
        Actions: (peer) => h(PeerActions, { peer, retire: () => setRetiring(peer) }),
      }),
    });
  const sites = health.data?.sites ?? [];
  /** @param {PeerContent[]} peers */
  const bySite = (peers) =>
    [...Map.groupBy(peers, siteOf)]
      .sort(([a], [b]) => a.localeCompare(b))
      .map(([site, members]) =>
        h(SiteCard, { key: site, site, loss: sites.find((loss) => loss.site === site) }, peerTable(members)),
      );
  /** @param {PeerContent[]} peers */
  const show = (peers) => [
    sites.length ? bySite(peers) : h("div", { class: "card" }, peerTable(peers)),
    peers.length === 1 &&
      hint("This peer is alone. Invite another machine, so that your content survives the loss of this one."),
    moving && hint(moving),
  ];
  return h(
    Fragment,
    null,
    heading("Peers", may("admin") && rebalance, may("admin") && invite),
    failure(health.error ?? members.error),
    loaded({ data: known }, show),
    h(Policies, null),
    followers.data && followersCard(followers.data, health.data?.on_untrusted_peers ?? 0),
    network.data && networkCard(network.data),
    retiring &&
      h(Dialog, {
        title: `Retire ${peerName(retiring)}`,
        content: (close) => h(Retire, { peer: retiring, close }),
        onClose: () => setRetiring(undefined),
      }),
  );
}
