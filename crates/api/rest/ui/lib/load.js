// Reads data for a view, and keeps it fresh.

import { useEffect, useRef, useState } from "../vendor/hooks.js";

/** @import { Loaded } from "./types.js" */

const LONGEST_REST_MS = 10_000;

/**
 * Calls `read` when `key` changes, and again when `tick` does. Reads never overlap, and a slow one is followed by a
 * rest, so that an open page adds little to the load of a busy peer.
 * @template T @param {string} key @param {number} tick @param {(signal: AbortSignal) => Promise<T>} read
 * @returns {Loaded<T>}
 */
export function useLoad(key, tick, read) {
  const [state, setState] = useState(/** @type {Loaded<T> & {key?: string}} */ ({}));
  const latestRead = useRef(read);
  latestRead.current = read;
  const ask = useRef({ tick, again() {} });

  useEffect(() => {
    const stop = new AbortController();
    let wanted = false;
    let running = false;
    ask.current.again = async () => {
      wanted = true;
      if (running) return;
      running = true;
      while (wanted && !stop.signal.aborted) {
        wanted = false;
        const began = performance.now();
        const outcome = await latestRead.current(stop.signal).then(
          (data) => ({ data }),
          (error) => ({ error }),
        );
        if (stop.signal.aborted) return;
        setState((old) => ({ key, data: old.key === key ? old.data : undefined, ...outcome }));
        const rest = Math.min(2 * (performance.now() - began), LONGEST_REST_MS);
        await new Promise((resolve) => setTimeout(resolve, rest));
      }
      running = false;
    };
    ask.current.again();
    return () => stop.abort();
  }, [key]);

  useEffect(() => {
    if (ask.current.tick !== tick) ask.current.again();
    ask.current.tick = tick;
  }, [tick]);

  return state.key === key ? state : {};
}
