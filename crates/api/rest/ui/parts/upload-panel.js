// Shows the upload queue at the foot of every view.

import { useApp } from "../lib/context.js";
import { bytes, count, number } from "../lib/format.js";
import { cancel, clear, isPending, retry, useJobs } from "../lib/upload-queue.js";
import { useEffect, useState } from "../vendor/hooks.js";
import { h } from "../vendor/preact.js";
import { buttonFace, foreign, pinLink } from "./basics.js";
import { ShareButton } from "./file-actions.js";
import { fileIcon } from "./file-icon.js";

/** @import { Job } from "../lib/upload-queue.js" */

const PAGE = 50;
/** What needs attention comes first. */
const ORDER = ["failed", "running", "waiting", "cancelled", "done"];

/** @param {Job} job */
function statusOf({ state, share, size, note }) {
  if (note) return foreign(note);
  if (state !== "running") return `${state === "done" ? "Uploaded" : "Waiting"} · ${bytes(size)}`;
  return share < 1 ? `${Math.floor(share * 100)}% of ${bytes(size)}` : "Storing the copies…";
}

/** @param {{job: Job}} props */
function JobRow({ job }) {
  const { may } = useApp();
  const { cid, name, type } = job;
  const action = isPending(job)
    ? { ...buttonFace(`Cancel ${name}`, "close"), onClick: () => cancel([job]) }
    : { ...buttonFace(`Retry ${name}`, "retry"), onClick: () => retry([job]) };
  return h(
    "li",
    { class: "entry" },
    fileIcon(job),
    h(
      "div",
      null,
      cid && may("read") ? pinLink({ cid, name }) : h("span", { class: "name" }, foreign(name)),
      h("p", { class: job.state === "failed" ? "detail bad" : "detail" }, statusOf(job)),
    ),
    cid ? h(ShareButton, { cid, name, type, compact: true }) : h("button", action),
  );
}

/** @param {{jobs: Job[]}} props */
function Panel({ jobs }) {
  // On a phone the list would hide the view.
  const [open, setOpen] = useState(() => matchMedia("(width >= 44rem)").matches);
  const [shown, setShown] = useState(PAGE);
  const { done = [], failed = [], running = [], waiting = [] } = Object.groupBy(jobs, ({ state }) => state);
  useEffect(() => setOpen((open) => open || failed.length > 0), [failed.length > 0]);

  const isBusy = jobs.some(isPending);
  const counted = [...done, ...running, ...waiting];
  const max = counted.reduce((sum, { size }) => sum + size, 1);
  const value = counted.reduce((sum, { size, share }) => sum + size * share, 0);
  const summary = [
    `${number(done.length)} of ${count(jobs.length, "upload")} done`,
    failed.length > 0 && `, ${number(failed.length)} failed`,
    running.some(({ note }) => note) && ", retrying",
  ];
  const sorted = jobs.toSorted((a, b) => ORDER.indexOf(a.state) - ORDER.indexOf(b.state));
  /** @param {string} label @param {() => void} onClick */
  const button = (label, onClick) => h("button", { type: "button", onClick }, label);
  return h(
    "section",
    { class: "card uploads", "aria-label": "Uploads" },
    h(
      "div",
      { class: "actions" },
      h("strong", { "aria-live": isBusy ? "off" : "polite" }, summary),
      isBusy
        ? button("Cancel all", () => cancel(jobs))
        : failed.length > 1 && button("Retry failed", () => retry(failed)),
      h("button", { ...buttonFace("List of uploads", "expand"), "aria-expanded": open, onClick: () => setOpen(!open) }),
      !isBusy && h("button", { ...buttonFace("Close uploads", "close"), onClick: clear }),
    ),
    isBusy && h("progress", { value: value / max, "aria-label": "Upload" }),
    open &&
      h(
        "ul",
        { class: "files" },
        sorted.slice(0, shown).map((job) => h(JobRow, { key: job, job })),
        jobs.length > shown &&
          h(
            "li",
            null,
            button("Show more", () => setShown(shown + PAGE)),
          ),
      ),
  );
}

export function UploadPanel() {
  const jobs = useJobs();
  return jobs.length ? h(Panel, { jobs }) : null;
}
