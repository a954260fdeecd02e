// Follows the peer's event stream, and tells the views when to read again.

import { useCallback, useEffect, useState } from "../vendor/hooks.js";
import { linesOf, request } from "./api.js";

/** @typedef {"connecting" | "live" | "lost"} Connection */

/** A bulk import sends thousands of events a second. They become one refresh in this time. */
const GATHER_MS = 700;
/** Events cover only the pinset and this peer, so the state of the others is polled. */
const POLL_MS = 4000;
/** The peer sends an event at least every 15 s. */
const SILENCE_MS = 35_000;
const RETRY_MS = 1500;

/** @param {AbortSignal} stop @param {() => void} onEvent @param {() => void} onLoss */
async function follow(stop, onEvent, onLoss) {
  while (!stop.aborted) {
    const silence = new AbortController();
    const watch = () => setTimeout(() => silence.abort(), SILENCE_MS);
    let watchdog = watch();
    try {
      // No cursor is needed: the first event of a new stream makes every view read afresh.
      const response = await request("GET", "events", { signal: AbortSignal.any([stop, silence.signal]) });
      for await (const _ of linesOf(response)) {
        clearTimeout(watchdog);
        watchdog = watch();
        onEvent();
      }
    } catch {
      // Whatever the cause, the remedy is to connect again.
    }
    clearTimeout(watchdog);
    if (!stop.aborted) onLoss();
    await new Promise((resolve) => setTimeout(resolve, RETRY_MS));
  }
}

function useVisible() {
  const [visible, setVisible] = useState(!document.hidden);
  useEffect(() => {
    const update = () => setVisible(!document.hidden);
    document.addEventListener("visibilitychange", update);
    return () => document.removeEventListener("visibilitychange", update);
  }, []);
  return visible;
}

/** `tick` grows whenever something may have changed. @param {boolean} mayRead */
export function useLive(mayRead) {
  const [connection, setConnection] = useState(/** @type {Connection} */ ("connecting"));
  const [tick, setTick] = useState(0);
  const refresh = useCallback(() => setTick((count) => count + 1), []);
  // A browser opens only six connections to a host, so hidden tabs give theirs back.
  const visible = useVisible();
  useEffect(() => {
    if (!mayRead || !visible) return;
    const stop = new AbortController();
    let gathering = 0;
    const onEvent = () => {
      setConnection("live");
      gathering ||= window.setTimeout(() => {
        gathering = 0;
        refresh();
      }, GATHER_MS);
    };
    follow(stop.signal, onEvent, () => setConnection("lost"));
    const poll = setInterval(refresh, POLL_MS);
    return () => {
      stop.abort();
      clearInterval(poll);
      clearTimeout(gathering);
    };
  }, [mayRead, visible, refresh]);
  return { connection, tick, refresh };
}
