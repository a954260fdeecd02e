// Takes one upload to its pin, and retries with backoff where that can help.

import { ApiError, hasCode, object } from "./api.js";
import { quotaRefusals } from "./quota.js";
import { rootsOf, send } from "./upload.js";

/** @import { Added, Pin, Session } from "./types.js" */
/** @import { Job } from "./upload-queue.js" */

const TRANSIENT = [0, 408, 429, 502, 503, 504];
const MOST_ATTEMPTS = 6;
const LONGEST_BACKOFF_MS = 10_000;
/** Sending less than this costs no more than asking whether it still fits. */
const LARGE = 1 << 20;

/** @param {number} ms @param {AbortSignal} signal */
const sleep = (ms, signal) =>
  new Promise((resolve) => {
    setTimeout(resolve, ms);
    signal.addEventListener("abort", resolve);
  });

/** Other clients may have used the room while the job waited. @param {Job} job @param {Session} session @param {AbortSignal} signal */
async function checkQuota(job, { tenant, scopes }, signal) {
  if (!tenant || !scopes.includes("read") || job.size < LARGE) return;
  const [refusal] = quotaRefusals(await object("GET", `tenants/${tenant}`, { signal }), [job]);
  if (refusal) throw new Error(refusal);
}

/** The browser reports a file that it cannot read as a network error. @param {Job} job */
async function checkReadable({ entries }) {
  for (const { path, content } of entries) {
    const reader = content.stream().getReader();
    await reader.read().catch(() => {
      throw new Error(`${path} was changed or removed after you chose it. Choose it again.`);
    });
    reader.cancel().catch(() => {});
  }
}

/** The upload has kept an existing pin. This changes only what the user has typed. @param {string} cid @param {Job} job */
async function editKept(cid, { edit }) {
  const body = JSON.stringify(edit);
  const isEdited = body !== "{}";
  try {
    /** @type {Pin} */
    const pin = await (isEdited ? object("PATCH", `pins/${cid}`, { body }) : object("GET", `allocations/${cid}`));
    if (isEdited) return "Already pinned. Only the options that you entered were changed.";
    return pin.name ? `Already pinned as ${pin.name}` : "Already pinned, without a name.";
  } catch (error) {
    const cause = /** @type {Error} */ (error).message;
    return isEdited ? `Already pinned, and its options could not be changed: ${cause}` : "Already pinned.";
  }
}

/** @param {Job} job @param {Session} session @param {(change: Partial<Job>) => void} report @param {AbortSignal} signal */
export async function runJob(job, session, report, signal) {
  const query = {
    ...job.options,
    name: job.name,
    "wrap-with-directory": rootsOf(job.entries).length > 1,
    // Without a stream, every failure is an HTTP status.
    "stream-channels": "false",
    "keep-pin": true,
  };
  let attempts = 0;
  let isThrottled = false;
  for (let round = 0; ; round++) {
    try {
      // Under a rate limit, these checks would use up the request that the upload waits for.
      if (!isThrottled) {
        // While the peer is unreachable this fails, so an outage of any length costs no attempt.
        if (round) await object("GET", "session", { signal });
        await checkQuota(job, session, signal);
        attempts++;
      }
      report({ note: "" });
      /** @type {Added[]} */
      const added = await send("add", job.entries, query, (share) => report({ share }), signal);
      const { cid, kept } = /** @type {Added} */ (added.at(-1));
      return { cid, note: kept ? await editKept(cid, job) : "" };
    } catch (error) {
      if (signal.aborted || !(error instanceof ApiError)) throw error;
      isThrottled = hasCode(error, 429);
      // A peer that has just restarted answers 500 until it has heard from the others.
      const isTransient = TRANSIENT.includes(error.code) || (round > 0 && error.code === 500);
      if (!isTransient || attempts >= MOST_ATTEMPTS) throw error;
      if (!round && !error.code) await checkReadable(job);
      report({ share: 0, note: `Retrying… ${error.message}` });
      await sleep(Math.min(1000 * 2 ** round, LONGEST_BACKOFF_MS), signal);
    }
  }
}
