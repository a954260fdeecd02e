// The domains under which a site is served, and the DNS records that they need.

import { object, request } from "../lib/api.js";
import { useApp } from "../lib/context.js";
import { useLoad } from "../lib/load.js";
import { endpoint } from "../lib/sites.js";
import { Copyable, failure, hint, loaded, table, warning } from "../parts/basics.js";
import { CertificateState, isValid, useCertificates } from "../parts/certificates.js";
import { closable, DialogButton } from "../parts/dialog.js";
import { Form, field } from "../parts/forms.js";
import { useState } from "../vendor/hooks.js";
import { h } from "../vendor/preact.js";

/** @import { DomainStatus, Site } from "../lib/types.js" */
/** @typedef {{site: Site, close: () => void}} Props */

/** @param {Site} site @param {string} domain */
const domainAt = (site, domain) => endpoint(site, `/domains/${encodeURIComponent(domain)}`);

/** @param {Site} site @param {string} domain @returns {Promise<DomainStatus>} */
const assign = (site, domain) => object("POST", ...domainAt(site, domain));

/** Takes a pasted link too, and writes other letters as DNS does. Empty if there is no domain. @param {string} typed */
function domainIn(typed) {
  const url = `http://${typed.trim().replace(/^https?:\/\//i, "")}`;
  return URL.canParse(url) ? new URL(url).hostname.replace(/\.+$/, "") : "";
}

/** @param {string} text */
const record = (text) => h(Copyable, { key: text, label: "record", text });

/** @param {DomainStatus} status */
const report = ({ domain, addresses, missing }) => [
  missing.length
    ? warning(`${domain} is added, but DNS still lacks these records. Set them at your DNS provider:`)
    : h("p", { class: "note good" }, `${domain} is added, and no DNS record is missing.`),
  missing.map(record),
  addresses.length > 0 && hint(`It leads to ${addresses.join(", ")}. That must be a gateway of this cluster.`),
];

/** @param {Props} props */
function NewDomain({ site, close }) {
  const { session } = useApp();
  const [domain, setDomain] = useState("");
  const [status, setStatus] = useState(/** @type {DomainStatus | undefined} */ (undefined));
  if (status) return closable(close, report(status));
  async function onSubmit() {
    if (!domain) throw new Error("Type a domain such as www.example.org.");
    setStatus(await assign(site, domain));
  }
  return h(
    Form,
    { submit: "Add domain", onSubmit, onCancel: close },
    field("Domain", {
      required: true,
      placeholder: "www.example.org",
      onInput: (event) => setDomain(domainIn(event.currentTarget.value)),
    }),
    session.tenant && [
      hint("First set this record at your DNS provider, and leave it there. It proves that the domain is yours."),
      record(`_dnslink.${domain || "www.example.org"}. TXT "dnslink=${site.address}"`),
    ],
  );
}

/** Adding a domain again tells what DNS says now. @param {Props & {domain: string}} props */
function DnsCheck({ site, domain, close }) {
  const status = useLoad(domain, 0, () => assign(site, domain));
  return closable(close, loaded(status, report));
}

/** @param {{site: Site}} props */
export function Domains({ site }) {
  const { may, session } = useApp();
  const certificates = useCertificates();
  /** @param {string} domain */
  const certificateOf = (domain) => certificates.data?.find(({ name }) => name === domain);
  /** @param {string} domain */
  function linked(domain) {
    if (!isValid(certificateOf(domain))) return domain;
    const port = session.gateway_url.match(/^https:\/\/[^/]+(:\d+)(\/|$)/)?.[1] ?? "";
    return h("a", { href: `https://${domain}${port}/`, target: "_blank", rel: "noopener noreferrer" }, domain);
  }
  /** Adding a domain again retries its certificate alone. @param {string} domain */
  function state(domain) {
    const certificate = certificateOf(domain);
    return certificate ? h(CertificateState, { certificate, retry: () => assign(site, domain) }) : "–";
  }
  /** @param {string} domain */
  function actions(domain) {
    /** @param {() => void} close */
    const removal = (close) =>
      h(
        Form,
        {
          submit: "Remove domain",
          kind: "danger",
          onCancel: close,
          onSubmit: () => request("DELETE", ...domainAt(site, domain)).then(close),
        },
        h("p", null, "The site keeps its address and its other domains. Remove the domain's DNS records too."),
      );
    return h(
      "div",
      { class: "actions" },

      h(DialogButton, {
        label: "Check DNS",
        title: `DNS of ${domain}`,
        content: (close) => h(DnsCheck, { site, domain, close }),
      }),
      h(DialogButton, { label: "Remove", kind: "danger", title: `Remove ${domain}`, content: removal }),
    );
  }
  const add = h(DialogButton, {
    label: "Add a domain",
    title: "Add a domain",
    content: (close) => h(NewDomain, { site, close }),
  });
  return h(
    "section",
    { class: "card" },
    h("div", { class: "heading" }, h("h2", null, "Domains"), may("admin") && add),
    failure(certificates.error),
    site.domains.length
      ? table(site.domains, (domain) => domain, {
          Domain: (domain) => h("strong", null, linked(domain)),
          ...(site.domains.some(certificateOf) && { Certificate: state }),
          ...(may("admin") && { Actions: actions }),
        })
      : hint("None yet. With a domain, visitors reach the site at an address such as www.example.org."),
  );
}
