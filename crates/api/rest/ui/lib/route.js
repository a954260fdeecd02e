// The view is named in the URL's fragment, as in #/pins?search=backup, so the server needs to know no routes.

import { useEffect, useState } from "../vendor/hooks.js";
import { queryString } from "./api.js";

/** @import { Query } from "./types.js" */
/** @typedef {{view: string, item: string, query: URLSearchParams}} Route */

/** @param {string} path @param {Query} query */
export const linkTo = (path, query = {}) => `#/${path}${queryString(query)}`;

/** @returns {Route} */
function current() {
  const [path = "", query] = location.hash.slice(2).split("?");
  const [view = "", item = ""] = path.split("/");
  // The item becomes part of API paths, which a crafted link must not be able to steer.
  return { view, item: item.replace(/[^\w-]/g, ""), query: new URLSearchParams(query) };
}

export function useRoute() {
  const [route, setRoute] = useState(current);
  useEffect(() => {
    const update = () => setRoute(current());
    addEventListener("hashchange", update);
    update();
    return () => removeEventListener("hashchange", update);
  }, []);
  return route;
}
