// Puts the health of the content into words.

import { count, number } from "./format.js";

/** @import { Health, Tone } from "./types.js" */

/** @param {Health} health @returns {{tone: Tone, title: string, reason: string}} */
export function judge({
  safe,
  not_known,
  survives_losses,
  survives_site_loss,
  against_policy,
  at_factor,
  below_factor,
  below_minimum,
  single_copy,
  no_copy,
  never_arrived,
}) {
  if (not_known && !below_minimum && !against_policy)
    return { tone: "warn", title: "It is not known whether your content is safe", reason: `The cause: ${not_known}.` };
  if (!safe) {
    const reason = below_minimum
      ? `${count(below_minimum, "pin has", "pins have")} fewer living copies than the minimum${no_copy ? `, and ${count(no_copy, "has", "have")} none at all` : ""}. Your own new pins count until their content has arrived.`
      : against_policy
        ? `${count(against_policy, "pin is", "pins are")} placed against a policy.`
        : "See the problems below.";
    return { tone: "bad", title: "Your content is not safe", reason };
  }
  const survives = survives_losses
    ? `It survives the loss of ${count(survives_losses, "peer", "peers")}.`
    : single_copy
      ? `It survives the loss of 0 peers: ${count(single_copy, "pin has", "pins have")} a single copy. Invite another peer, or give the pins more copies.`
      : "It survives the loss of 0 peers: see the problems below.";
  if (below_factor) {
    const reason = `Every pin has its minimum, but ${count(below_factor, "pin is", "pins are")} below the replication factor. ${survives}`;
    return { tone: "warn", title: "Your content is safe, but copies are missing", reason };
  }
  const awaited = never_arrived
    ? ` The content of ${count(never_arrived, at_factor ? "other pin" : "pin")} has never arrived.`
    : "";
  if (!at_factor && awaited)
    return { tone: "plain", title: "No content has arrived yet", reason: `Nothing is lost.${awaited}` };
  if (!at_factor)
    return {
      tone: "plain",
      title: "Nothing is pinned yet",
      reason: "Upload files or pin a CID, and the cluster will keep copies of them.",
    };
  const whole = awaited
    ? count(at_factor, "pin has all its", "pins have all their")
    : at_factor === 1
      ? "The only pin has all its"
      : `All ${number(at_factor)} pins have all their`;
  const reason = `${whole} copies. ${survives}${awaited}`;
  if (survives_losses && survives_site_loss === false)
    return {
      tone: "warn",
      title: "One lost site can lose content",
      reason: `${reason} Peers shows what each site would take with it.`,
    };
  return survives_losses
    ? { tone: "good", title: "Your content is safe", reason }
    : { tone: "warn", title: "One lost peer can lose content", reason };
}
