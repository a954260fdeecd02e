// What a tenant uses, beside its quota and by day.

import { download, list } from "../lib/api.js";
import { useApp } from "../lib/context.js";
import { bytes, copies, count, number } from "../lib/format.js";
import { useLoad } from "../lib/load.js";
import { card, facts, heading, hint, loaded, table, warning } from "../parts/basics.js";
import { fillBar, meter } from "../parts/cluster.js";
import { Action } from "../parts/forms.js";
import { Fragment, h } from "../vendor/preact.js";

/** @import { Children, DayUsage, Tenant } from "../lib/types.js" */

const DAYS = 30;

/** @param {Tenant} tenant */
const fullWarning = (tenant) =>
  (tenant.bytes >= (tenant.max_bytes ?? Infinity) || tenant.pins >= (tenant.max_pins ?? Infinity)) &&
  warning("The quota is used up. New pins are refused until others are unpinned, or the quota is raised.");

/** Formats sizes in the kind of unit that the quota has. @param {Tenant} tenant @returns {(value: number) => string} */
const sizesOf = (tenant) => (value) => bytes(value, tenant.max_bytes ?? value);

/** The usage in one line, which leaves the screen to the files. @param {Tenant} tenant */
export function quotaLine(tenant) {
  const { max_bytes, max_pins } = tenant;
  const stored = [sizesOf(tenant)(tenant.bytes), max_bytes !== null && ` of ${bytes(max_bytes)}`];
  const pins = max_pins === null ? count(tenant.pins, "pin") : `${number(tenant.pins)} of ${count(max_pins, "pin")}`;
  const bar = max_bytes ? fillBar("Stored against the quota", tenant.bytes / max_bytes) : null;
  return [h("div", { class: "quota-line" }, hint([stored, " · ", pins]), bar), fullWarning(tenant)];
}

/** @param {Tenant} tenant */
function quota(tenant) {
  /** @param {string} title @param {number} used @param {number | null} most @param {(value: number) => string} say */
  const figure = (title, used, most, say) =>
    h(
      "div",
      null,
      h("dt", null, title),
      h("dd", null, say(used), most !== null && meter(`${title} against the quota`, used, most, say)),
    );
  return [
    h(
      "dl",
      { class: "figures quota" },
      figure("Stored", tenant.bytes, tenant.max_bytes, sizesOf(tenant)),
      figure("Pins", tenant.pins, tenant.max_pins, number),
      figure("With copies", tenant.bytes_with_copies, null, sizesOf(tenant)),
    ),
    fullWarning(tenant),
  ];
}

/** @param {DayUsage[]} days oldest first */
function chart(days) {
  const most = Math.max(...days.map((day) => day.bytes), 1);
  const bars = days.map((day, index) => {
    const height = Math.max((day.bytes / most) * 100, 1);
    const place = { x: DAYS - days.length + index + 0.1, y: 100 - height, width: 0.8, height };
    return h("rect", place, h("title", null, `${day.day}: ${bytes(day.bytes)}`));
  });
  const label = `Stored bytes of the last ${DAYS} days`;
  return h(
    "svg",
    { class: "chart", viewBox: `0 0 ${DAYS} 100`, preserveAspectRatio: "none", role: "img", "aria-label": label },
    bars,
  );
}

/** @param {{tenant: Tenant, children?: Children}} props */
export function Usage({ tenant, children }) {
  const query = { tenant: tenant.name };
  const days = useLoad(
    tenant.name,
    tenant.bytes + tenant.pins,
    async (signal) => /** @type {DayUsage[]} */ ((await list("usage", { query, signal })).items),
  );
  const limits = facts([
    ["Storage", tenant.max_bytes === null ? "No limit" : bytes(tenant.max_bytes)],
    ["Pins", tenant.max_pins === null ? "No limit" : number(tenant.max_pins)],
    ["Copies", tenant.replication ? `Up to ${copies(tenant.replication)} of each pin` : "As the cluster's default"],
    ["Requests", tenant.max_requests ? `${count(tenant.max_requests, "request")} a second` : "No limit"],
  ]);
  /** @param {DayUsage[]} days */
  const byDay = (days) => [
    chart(days),
    table(days.toReversed(), ({ day }) => day, {
      Day: ({ day }) => day,
      Pins: ({ pins }) => number(pins),
      Stored: (day) => sizesOf(tenant)(day.bytes),
      "With copies": (day) => sizesOf(tenant)(day.bytes_with_copies),
    }),
  ];
  const run = () => download("usage", `usage-${tenant.name}.csv`, { ...query, format: "csv" });
  return h(
    Fragment,
    null,
    quota(tenant),
    card("Limits", limits),
    children,
    h(
      "section",
      { class: "card" },
      h(
        "div",
        { class: "heading" },
        h("h2", null, `The last ${DAYS} days`),
        h(Action, { label: "Download as CSV", run }),
      ),
      hint("Each day shows its highest figures. Days are counted in UTC."),
      loaded(days, byDay),
    ),
  );
}

export function OwnUsage() {
  return h(
    Fragment,
    null,
    heading("Usage"),
    loaded(useApp().account, (tenant) => h(Usage, { tenant })),
  );
}
