// Makes a new site, or a new version of one, from dropped files.

import { useApp } from "../lib/context.js";
import { bytes, count, NAME } from "../lib/format.js";
import { quotaRefusals } from "../lib/quota.js";
import { endpoint, findSite, siteLink } from "../lib/sites.js";
import { isFile, rootsOf, select, send, sizeOf } from "../lib/upload.js";
import { card, failure, foreign, hint, warning } from "../parts/basics.js";
import { checkbox, Form, field, useInitialFocus } from "../parts/forms.js";
import { DropZone, Progress } from "../parts/uploading.js";
import { useRef, useState } from "../vendor/hooks.js";
import { h } from "../vendor/preact.js";

/** @import { Site, SiteId } from "../lib/types.js" */
/** @import { Entry } from "../lib/upload.js" */
/** @typedef {ReturnType<typeof draftOf>} Draft */

const MOST_HIDDEN = 5;

/** What is published of the picked files: one folder, or one file. @param {Entry[]} picked */
function draftOf(picked) {
  const wellKnown = select(picked, []).hidden.filter((path) => /(^|\/)\.well-known$/.test(path));
  const { entries: kept, left } = select(picked, wellKnown);
  const [root = "", ...others] = rootsOf(picked);
  const entries = others.length ? kept.map(({ path, content }) => ({ path: `site/${path}`, content })) : kept;
  const hasFrontPage = entries.some(({ path }) => /^[^/]+(\/index\.html)?$/.test(path));
  return {
    entries,
    left,
    hasFrontPage,
    root: others.length ? "" : root,
    files: entries.filter(isFile).length,
    size: sizeOf(entries),
  };
}

/** @param {string} folder */
const nameFrom = (folder) =>
  folder
    .replace(/[^\w.@-]+/g, "-")
    .replace(/^[\W_]+/, "")
    .slice(0, 64);

/** @param {string[]} left */
function leftOut(left) {
  const more = left.length > MOST_HIDDEN && ` and ${count(left.length - MOST_HIDDEN, "other")}`;
  return hint([
    "Hidden files often hold secrets, so these are left out: ",
    foreign(left.slice(0, MOST_HIDDEN).join(", ")),
    more,
  ]);
}

/** @param {{id?: SiteId, draft: Draft, onEnd: () => void}} props */
function PublishForm({ id, draft: { entries, left, hasFrontPage, root, files, size }, onEnd }) {
  const { session, account, notify, refresh } = useApp();
  const [share, setShare] = useState(/** @type {number | undefined} */ (undefined));
  const [existing, setExisting] = useState(/** @type {Site | undefined} */ (undefined));
  const stop = useRef(new AbortController()).current;
  // The picker that had the focus is gone.
  const shown = useInitialFocus("input, [type=submit]");
  const sending = share !== undefined;
  // A new version may take the place of an old one, so only the peer can judge the number of pins.
  const [refusal] = sending ? [] : quotaRefusals(account.data && { ...account.data, max_pins: null }, [{ size }]);

  /** @param {import("../parts/forms.js").Values} value */
  async function onSubmit(value) {
    const target = id ?? { name: value("name"), tenant: session.tenant || value("tenant") };
    try {
      // The list may be out of date, so the peer is asked.
      const before = await findSite(target, stop.signal);
      if (before && !id && !(value("replace") && before.address === existing?.address)) return setExisting(before);
      setShare(0);
      const [path, { query }] = endpoint(target, "/upload");
      /** @type {Site} */
      const site = await send(path, entries, query, setShare, stop.signal);
      const version = site.versions[0]?.version;
      const outcome =
        version === before?.versions[0]?.version
          ? `${site.name} stays at version ${version}`
          : `Published version ${version} of ${site.name}`;
      notify({ text: [outcome, ...site.notes].join("; ") });
      if (shown.current && !id) location.hash = siteLink(site);
      onEnd();
    } catch (error) {
      setShare(undefined);
      if (stop.signal.aborted) return;
      if (shown.current) throw error;
      // The upload has gone on after the user turned to another view.
      notify({ text: `Publishing ${target.name} failed. ${/** @type {Error} */ (error).message}`, failed: true });
    } finally {
      refresh();
    }
  }
  function onCancel() {
    stop.abort();
    if (share === 1)
      notify({ text: "Cancelled. All files had been sent, so check whether the version was published." });
    onEnd();
  }
  const input = { pattern: NAME, readOnly: sending, onInput: () => setExisting(undefined) };
  const form = h(
    Form,
    { submit: "Publish", onSubmit, onCancel, disabled: Boolean(refusal) },
    h("p", null, root && [h("strong", null, foreign(root)), " · "], `${count(files, "file")}, ${bytes(size)}`),
    !id &&
      h(
        "div",
        { class: "filters" },
        field("Name", { ...input, name: "name", required: true, defaultValue: nameFrom(root) }),
        !session.tenant && field("Tenant", { ...input, name: "tenant", placeholder: "None" }),
      ),
    hint(
      id
        ? "This becomes the whole site, as soon as it has its copies."
        : "Up to 64 letters, digits and - _ . @. Visitors do not see the name.",
    ),
    refusal && failure(new Error(refusal)),
    left.length > 0 && leftOut(left),
    !hasFrontPage && warning("There is no index.html at the top, so visitors will see a list of the files."),
    existing &&
      !sending &&
      h(
        "div",
        { class: "note warn stack", role: "alert" },
        `The site ${existing.name} exists already. Choose another name, or confirm:`,
        checkbox("Replace its content.", "replace", "These files become its next version."),
      ),
    sending && h(Progress, { share, size, afterwards: "Waiting for copies…" }),
  );
  return h("div", { ref: shown }, card(id ? "New version" : "New site", form));
}

/** Without an `id`, this asks for the name of a new site. @param {{id?: SiteId}} props */
export function Publisher({ id }) {
  const [draft, setDraft] = useState(/** @type {Draft | undefined} */ (undefined));
  if (draft?.files) return h(PublishForm, { id, draft, onEnd: () => setDraft(undefined) });
  return h(
    "div",
    { class: "publisher stack" },
    h(DropZone, {
      // A picker that still holds a refused folder would not report it again.
      key: draft,
      title: `Drop a folder here to publish a new ${id ? "version" : "site"}`,
      advice: "Hidden files are left out, except .well-known.",
      onEntries: (picked) => setDraft(draftOf(picked)),
    }),
    draft && failure(new Error("There is nothing to publish: the folder is empty, or has only hidden files.")),
  );
}
