// Takes one upload to its pin, and retries with backoff where that can help.

import { ApiError, hasCode, object } from "./api.js";
import { quotaRefusals } from "./quota.js";
import { rootsOf, send } from "./upload.js";

/** @import { Added, Session } from "./types.js" */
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

/** @param {Added} root */
function keptNote({ kept, kept_options = [] }) {
  return kept ? `Already pinned. It keeps ${kept_options.join(", ") || "its options"}.` : "";
}

/** @param {Job} job @param {Session} session @param {(change: Partial<Job>) => void} report @param {AbortSignal} signal */
export async function runJob(job, session, report, signal) {
  const query = {
    ...job.options,
    "default-name": job.name,
    "wrap-with-directory": rootsOf(job.entries).length > 1,
    // Without a stream, every failure is an HTTP status.
    "stream-channels": "false",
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
      const root = /** @type {Added} */ (added.at(-1));
      return { cid: root.cid, note: keptNote(root) };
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
