// What every view of a signed-in user can reach.

import { useContext } from "../vendor/hooks.js";
import { createContext } from "../vendor/preact.js";

/** @import { Health, Loaded, Notice, Scope, Session, Tenant } from "./types.js" */
/**
 * @typedef {object} App
 * @property {Session} session
 * @property {(scope: Scope) => boolean} may
 * @property {Loaded<Health | undefined>} health
 * @property {Loaded<Tenant | undefined>} account the tenant whose token has signed in
 * @property {number} tick grows whenever something may have changed
 * @property {() => void} refresh
 * @property {(notice: Notice) => void} notify
 */

export const AppContext = createContext(/** @type {App | null} */ (null));

export function useApp() {
  const app = useContext(AppContext);
  if (!app) throw new Error("a view was rendered outside the shell");
  return app;
}
