// Share and Download, for a pin or for an entry of a folder.

import { download, object } from "../lib/api.js";
import { useApp } from "../lib/context.js";
import { gatewayUrl, isLoopback, NO_ADDRESS } from "../lib/links.js";
import { h } from "../vendor/preact.js";
import { hint, labelled, warning } from "./basics.js";
import { GatewayLink } from "./cluster.js";
import { closable, DialogButton } from "./dialog.js";
import { Action } from "./forms.js";

/** @import { Entries } from "../lib/types.js" */
/** @typedef {{cid: string, name: string, type?: string, compact?: boolean}} Props `compact` shows only an icon */

/** The page holds a download until it is complete, so larger ones come from the gateway if there is one. */
const MOST_HELD = 256 << 20;

/** @param {Props} props */
export function ShareButton({ cid, name, type, compact }) {
  const query = { filename: type !== "folder" && name.slice(-255) };
  const link = gatewayUrl(useApp().session, cid, query);
  /** @param {() => void} close */
  const content = (close) =>
    closable(
      close,
      link ? labelled("Link", link) : hint(`There is no link. ${NO_ADDRESS}`),
      link && isLoopback(link) && hint(`This link opens only on the peer's machine. ${NO_ADDRESS}`),
      labelled("CID", cid),
      warning("Anybody who has the link or the CID can read the content. Neither can be taken back."),
      h("div", null, h(GatewayLink, { cid, query })),
    );
  const title = `Share ${name.slice(0, 100) || cid}`;
  return h(DialogButton, { title, content, ...(compact ? { label: title, icon: "share" } : { label: "Share" }) });
}

/** @param {Props} props */
export function DownloadButton({ cid, name: given, compact }) {
  const { session, notify } = useApp();
  const name = given.slice(-255) || cid;
  async function run() {
    const begun = { text: `Downloading ${name}…` };
    notify(begun);
    /** @type {Entries} */
    const { type, size } = await object("GET", `entries/${cid}`);
    const format = type !== "file" && (type === "other" ? "car" : "tar");
    const link = gatewayUrl(session, cid, { format, filename: format ? `${name}.${format}` : name, download: true });
    if (type === "file" && (size <= MOST_HELD || !link)) return download(`content/${cid}`, name);
    if (!link) throw new Error(`Only single files can be downloaded. ${NO_ADDRESS}`);
    // In this tab, an error page of the gateway would end the uploads.
    open(link, "_blank", "noreferrer");
    return begun;
  }
  return h(Action, { run, ...(compact ? { label: `Download ${name}`, icon: "download" } : { label: "Download" }) });
}

/** @param {Props} entry */
export function rowActions({ cid, name, type }) {
  const props = { cid, name, type, compact: true };
  return h("div", { class: "row-actions" }, h(ShareButton, props), h(DownloadButton, props));
}
