// Asks for a password or a token.

import { hasCode, object, remember } from "../lib/api.js";
import { count } from "../lib/format.js";
import { pendingJobs } from "../lib/upload-queue.js";
import { hint, warning } from "../parts/basics.js";
import { Form, field } from "../parts/forms.js";
import { useState } from "../vendor/hooks.js";
import { h } from "../vendor/preact.js";

/** @import { Session } from "../lib/types.js" */

/** `btoa` takes bytes, and passwords are compared as UTF-8. @param {string} text */
const base64 = (text) => btoa(String.fromCharCode(...new TextEncoder().encode(text)));

/** @param {{ended: boolean, onSession: (session: Session) => void}} props */
export function SignIn({ ended, onSession }) {
  const [byToken, setByToken] = useState(false);

  /** @param {import("../parts/forms.js").Values} value */
  async function onSubmit(value) {
    // Escaping leaves a real token as it is, and makes any other text fit for a header.
    const authorization = byToken
      ? `Bearer ${encodeURI(value("token").trim())}`
      : `Basic ${base64(`${value("user")}:${value("password")}`)}`;
    try {
      const session = await object("GET", "session", { headers: { Authorization: authorization } });
      remember(authorization);
      onSession(session);
    } catch (error) {
      if (!hasCode(error, 401)) throw error;
      throw new Error(
        byToken
          ? "This token is not valid. It may have expired or been revoked."
          : "The user or the password is wrong.",
      );
    }
  }

  const waiting = pendingJobs().length;
  const fields = byToken
    ? field("Token", { name: "token", type: "password", required: true })
    : [
        field("User", { name: "user", autocomplete: "username", autocapitalize: "none", required: true }),
        field("Password", { name: "password", type: "password", autocomplete: "current-password", required: true }),
      ];
  return h(
    "main",
    { class: "sign-in" },
    h(
      "div",
      { class: "card stack" },
      h("h1", { class: "brand" }, h("img", { src: "icon.svg", alt: "" }), "Sign in to IPFS Cluster"),
      ended && warning("Your password or token is no longer accepted. Sign in again."),
      waiting > 0 && hint(`${count(waiting, "upload")} will continue when you sign in to the same account.`),
      h(Form, { key: byToken, submit: "Sign in", onSubmit }, fields),
      h(
        "button",
        { type: "button", class: "link", onClick: () => setByToken(!byToken) },
        byToken ? "Use a password instead" : "Use a token instead",
      ),
    ),
  );
}
