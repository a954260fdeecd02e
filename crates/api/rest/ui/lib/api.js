// Requests to the REST API, and the credentials that go with them.

import { withUnits } from "./format.js";

/** @import { Query } from "./types.js" */
/** @typedef {{query?: Query, headers?: Record<string, string>, body?: string, signal?: AbortSignal}} Options */

const ROOT = new URL("../", document.baseURI);
// Several clusters can share one origin behind a reverse proxy, and must not get each other's credentials.
const STORAGE_KEY = `authorization ${ROOT.pathname}`;

export class ApiError extends Error {
  /** @param {number} code the HTTP status, or 0 if nothing answered @param {string} message */
  constructor(code, message) {
    super(message);
    this.code = code;
  }
}

/** @param {unknown} error @param {number} code */
export const hasCode = (error, code) => error instanceof ApiError && error.code === code;

export const noAnswer = () => new ApiError(0, "The peer does not answer.");

/** The API redirects none of the page's requests, so this comes from a proxy. What it leads to is no answer. */
export const redirected = () => new ApiError(0, "The request was led elsewhere, perhaps to sign in. Reload the page.");

/** @param {number} code @param {string} body */
export function errorFrom(code, body) {
  if (code === 414 || code === 431) return new ApiError(code, "The name is too long for the address of a request.");
  try {
    const { message } = JSON.parse(body);
    const [, needed, there] = message.match(/not enough peers.*at least: (\d+).*candidates: (\d+)/) ?? [];
    const lack = `There are not enough peers for so many copies: ${needed} more would be needed, and ${there} can take one. Lower the minimum, or add a peer.`;
    return new ApiError(code, needed ? lack : withUnits(message));
  } catch {
    return new ApiError(code, `The server answered with status ${code}.`);
  }
}

/** @param {string} authorization the header's value; empty to sign out */
export function remember(authorization) {
  if (authorization) sessionStorage.setItem(STORAGE_KEY, authorization);
  else sessionStorage.removeItem(STORAGE_KEY);
}

/** The headers of every request. @returns {Record<string, string>} */
export function commonHeaders() {
  const authorization = sessionStorage.getItem(STORAGE_KEY);
  // The peer then sends its 401 without a challenge, to which the browser would show a password prompt of its own.
  return { "X-Requested-With": "cluster-web-page", ...(authorization && { Authorization: authorization }) };
}

/** The parameters that have a value. @param {Query} query */
export function queryString(query) {
  const given = Object.entries(query).filter(([, value]) => value);
  return given.length ? `?${new URLSearchParams(given.map(([key, value]) => [key, String(value)]))}` : "";
}

/** @param {string} path @param {Query} query */
export const urlOf = (path, query = {}) => `${ROOT}${path}${queryString(query)}`;

/** Throws an `ApiError` unless the request succeeds. @param {string} method @param {string} path @param {Options} options */
export async function request(method, path, { query, headers, body, signal } = {}) {
  const response = await fetch(urlOf(path, query), {
    method,
    body,
    signal,
    headers: { ...commonHeaders(), ...headers },
    // A proxy in front of the API may know the user by a cookie, a password or a certificate.
    credentials: "same-origin",
    redirect: "manual",
    cache: "no-store",
  }).catch(() => Promise.reject(noAnswer()));
  if (response.type === "opaqueredirect") throw redirected();
  if (response.status === 401) dispatchEvent(new Event("unauthorized"));
  if (!response.ok) throw errorFrom(response.status, await response.text());
  return response;
}

/** @template T @param {string} method @param {string} path @param {Options} [options] @returns {Promise<T>} */
export async function object(method, path, options) {
  return (await request(method, path, options)).json();
}

/** The lines of a response as they arrive. @param {Response} response */
export async function* linesOf(response) {
  if (!response.body) return;
  const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
  let rest = "";
  try {
    for (let chunk = await reader.read(); !chunk.done; chunk = await reader.read()) {
      const lines = (rest + chunk.value).split("\n");
      rest = lines.pop() ?? "";
      yield* lines.filter(Boolean);
    }
  } finally {
    reader.cancel().catch(() => {});
  }
}

/**
 * Reads a list, or its first `most` items. With a body, the list is the answer to it.
 * @template T @param {string} path @param {Options} [options]
 * @returns {Promise<{items: T[], next: string, more: boolean}>}
 */
export async function list(path, options, most = Number.POSITIVE_INFINITY) {
  const method = options?.body ? "POST" : "GET";
  // Browsers hide trailers, so only the end line tells a whole list from a broken one.
  const response = await request(method, path, { ...options, headers: { "X-Stream-End": "line" } });
  const next = response.headers.get("X-Next-Cursor") ?? "";
  const items = [];
  let whole = !response.headers.has("X-Stream-End") || response.status === 204;
  for await (const line of linesOf(response)) {
    const item = JSON.parse(line);
    if (item.end && item.code) throw new ApiError(item.code, item.message);
    if (item.end) whole = true;
    else if (items.length === most) return { items, next, more: true };
    else items.push(item);
  }
  if (!whole) throw new ApiError(0, "The list was cut off.");
  return { items, next, more: false };
}

/** A link cannot carry the credentials, so the page reads the file. @param {string} path @param {string} name @param {Query} [query] */
export async function download(path, name, query) {
  const bytes = await (await request("GET", path, { query })).blob();
  // The address has the page's origin. With this type, no browser shows what is there.
  const href = URL.createObjectURL(bytes.slice(0, bytes.size, "application/octet-stream"));
  Object.assign(document.createElement("a"), { href, download: name }).click();
  setTimeout(() => URL.revokeObjectURL(href), 60_000);
  return { text: `Downloaded ${name}` };
}
