// The upload queue. It lives outside the views, so it outlasts a change of view and an expired token.

import { useEffect, useState } from "../vendor/hooks.js";
import { runJob } from "./upload-job.js";

/** @import { Query, Session } from "./types.js" */
/** @import { Item } from "./upload.js" */
/** @typedef {Item & {options: Query}} Upload */
/** @typedef {"waiting" | "running" | "done" | "failed" | "cancelled"} State */
/** @typedef {Upload & {state: State, share: number, note: string, cid?: string, stop?: AbortController}} Job */

/** A browser opens six connections to a host, and the views need some. */
const CONCURRENCY = 3;
const RENDER_MS = 100;

/** @type {Job[]} */
let jobs = [];
/** @type {Session | undefined} */
let session;
let isPaused = true;
let renderTimer = 0;
/** @type {Set<(change: object) => void>} */
const listeners = new Set();

/** @param {Job} job */
export const isPending = ({ state }) => state === "waiting" || state === "running";

export const pendingJobs = () => jobs.filter(isPending);

function render() {
  if (renderTimer) return;
  renderTimer = window.setTimeout(() => {
    renderTimer = 0;
    for (const listener of listeners) listener({});
  }, RENDER_MS);
}

/** @param {Job} job @param {Partial<Job>} change */
function update(job, change) {
  Object.assign(job, change);
  render();
}

/** @param {Job} job @param {Session} session */
async function start(job, session) {
  const stop = new AbortController();
  /** @param {Partial<Job>} change */
  const report = (change) => stop.signal.aborted || update(job, change);
  report({ state: "running", share: 0, note: "", stop });
  try {
    report({ ...(await runJob(job, session, report, stop.signal)), state: "done", share: 1 });
  } catch (error) {
    report({ state: "failed", note: /** @type {Error} */ (error).message });
  }
  schedule();
}

function schedule() {
  const running = jobs.filter(({ state }) => state === "running");
  for (const job of jobs) {
    if (isPaused || !session || running.length >= CONCURRENCY) break;
    // Equal sizes may be equal content. Sent together, neither would learn that the two share one pin.
    if (job.state !== "waiting" || running.some(({ size }) => size === job.size)) continue;
    running.push(job);
    start(job, session);
  }
  render();
}

/** @param {Upload[]} uploads */
export function enqueue(uploads) {
  jobs = jobs.concat(uploads.map((upload) => ({ ...upload, state: "waiting", share: 0, note: "" })));
  schedule();
}

/** @param {Job[]} chosen */
export function retry(chosen) {
  for (const job of chosen) {
    job.stop?.abort();
    update(job, { state: "waiting", share: 0, note: "" });
  }
  schedule();
}

/** @param {Job[]} chosen */
export function cancel(chosen) {
  for (const job of chosen.filter(isPending)) {
    job.stop?.abort();
    const note = job.share === 1 ? "Cancelled after all was sent, so it may be pinned." : "Cancelled";
    update(job, { state: "cancelled", note });
  }
}

export function clear() {
  cancel(jobs);
  jobs = [];
  render();
}

/** Holds all jobs until the next sign-in. */
export function pause() {
  isPaused = true;
  retry(pendingJobs());
}

/** @param {Session} next who has signed in */
export function resume(next) {
  // One tenant's files must never be shown to another, or land in its account.
  if (next.tenant !== session?.tenant) clear();
  session = next;
  isPaused = false;
  schedule();
}

export function useJobs() {
  const [, listener] = useState({});
  useEffect(() => {
    listeners.add(listener);
    return () => listeners.delete(listener);
  }, []);
  return jobs;
}

addEventListener("beforeunload", (event) => {
  if (jobs.some(isPending)) event.preventDefault();
});
