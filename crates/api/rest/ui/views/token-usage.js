// A new token, with the endpoint and a command that its scopes allow.

import { urlOf } from "../lib/api.js";
import { isLoopback } from "../lib/links.js";
import { hint, labelled, warning } from "../parts/basics.js";

/** @param {string} token @param {string[]} scopes @param {import("../lib/types.js").Endpoints} endpoints */
export function tokenUsage(token, scopes, { rest, pinning, proxy }) {
  const endpoint = rest || urlOf("").slice(0, -1);
  /** @param {string} scope */
  const has = (scope) => scopes.includes(scope) || scopes.includes("admin");
  const site = scopes.find((scope) => scope.startsWith("publish:"))?.split(":")[1];
  const onlyPublishes = site && scopes.length === 1;
  const curl = `curl -H 'Authorization: Bearer ${token}'`;
  const ctl = `CLUSTER_TOKEN=${token} cluster-ctl --host '${endpoint}'${endpoint.startsWith("http:") ? " --force-http" : ""}`;
  function example() {
    if (site) return labelled("Publish a folder", `${ctl} publish ${site} ./public`);
    if (has("pin")) return labelled("Upload a file", `${curl} -F file=@photo.jpg '${endpoint}/add?name=photo.jpg'`);
    if (has("read")) return labelled("List the pins", `${curl} '${endpoint}/allocations?limit=100'`);
    return labelled("Unpin", `${curl} -X DELETE "${endpoint}/pins/$CID"`);
  }
  return [
    warning("Copy the token now. The cluster keeps only its hash, and cannot show it again."),
    labelled("Token", token),
    labelled("API endpoint", endpoint),
    isLoopback(endpoint) && hint("This address works only on this machine. No public address of the API is known."),
    example(),
    pinning &&
      !onlyPublishes && [
        labelled("Pinning Service endpoint", pinning),
        labelled("Add it to Kubo", `ipfs pin remote service add cluster '${pinning}' ${token}`),
      ],
    proxy && !onlyPublishes && labelled("IPFS proxy endpoint", proxy),
  ];
}
