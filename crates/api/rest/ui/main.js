// The entry point: finds out who the user is, and shows the sign-in form or the cluster.

import { hasCode, object, remember } from "./lib/api.js";
import * as uploads from "./lib/upload-queue.js";
import { failure } from "./parts/basics.js";
import { Shell } from "./shell.js";
import { useEffect, useState } from "./vendor/hooks.js";
import { h, render } from "./vendor/preact.js";
import { SignIn } from "./views/sign-in.js";

/** @import { Session } from "./lib/types.js" */

const RETRY_MS = 2000;

function Page() {
  const [state, setState] = useState(
    /** @type {{session?: Session, signedOut?: boolean, ended?: boolean, error?: Error}} */ ({}),
  );

  /** @param {Session} session */
  function onSession(session) {
    uploads.resume(session);
    setState({ session });
  }

  useEffect(() => {
    function onUnauthorized() {
      uploads.pause();
      remember("");
      setState((old) => ({ signedOut: true, ended: old.ended || Boolean(old.session) }));
    }
    async function start() {
      try {
        onSession(await object("GET", "session"));
      } catch (error) {
        if (hasCode(error, 401)) return;
        setState({ error: /** @type {Error} */ (error) });
        setTimeout(start, RETRY_MS);
      }
    }
    addEventListener("unauthorized", onUnauthorized);
    start();
  }, []);

  function signOut() {
    uploads.clear();
    remember("");
    setState({ signedOut: true });
  }

  if (state.session) return h(Shell, { session: state.session, signOut });
  if (state.signedOut) return h(SignIn, { ended: Boolean(state.ended), onSession });
  return h("main", { class: "sign-in" }, failure(state.error));
}

// A file that is dropped beside the drop zone would otherwise replace the page.
for (const type of ["dragover", "drop"]) {
  addEventListener(type, (event) => {
    if (/** @type {DragEvent} */ (event).dataTransfer?.types.includes("Files")) event.preventDefault();
  });
}

render(h(Page, null), /** @type {Element} */ (document.getElementById("app")));
