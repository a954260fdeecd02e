// Signs out, and asks first if that would cancel uploads.

import { count } from "../lib/format.js";
import { pendingJobs } from "../lib/upload-queue.js";
import { useState } from "../vendor/hooks.js";
import { Fragment, h } from "../vendor/preact.js";
import { Dialog } from "./dialog.js";
import { Form } from "./forms.js";

/** @param {{signOut: () => void}} props */
export function SignOutButton({ signOut }) {
  const [asks, setAsks] = useState(false);
  /** @param {() => void} close */
  const content = (close) =>
    h(
      Form,
      { submit: "Sign out anyway", kind: "danger", onSubmit: async () => signOut(), onCancel: close },
      h("p", null, `Signing out stops ${count(pendingJobs().length, "unfinished upload")}.`),
    );
  return h(
    Fragment,
    null,
    h("button", { type: "button", onClick: () => (pendingJobs().length ? setAsks(true) : signOut()) }, "Sign out"),
    asks && h(Dialog, { title: "Sign out?", content, onClose: () => setAsks(false) }),
  );
}
