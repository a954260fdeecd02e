// Collects the files that a user picks or drops, and sends them to the peer.

import { ApiError, commonHeaders, errorFrom, noAnswer, redirected, urlOf } from "./api.js";

/** @import { Query } from "./types.js" */
/** @typedef {{path: string, content: Blob, root?: number}} Entry `root` tells dropped folders of one name apart */
/** @typedef {{name: string, type: "file" | "folder", entries: Entry[], size: number}} Item what becomes one pin */

/** A connection that has died silently reports no error for many minutes. */
const STALL_MS = 120_000;

/** @param {Iterable<File>} files @returns {Entry[]} */
export const pickedEntries = (files) =>
  [...files].map((file) => ({ path: file.webkitRelativePath || file.name, content: file }));

const FOLDER = "application/x-directory";

/** @param {Entry} entry */
export const isFile = ({ content }) => content.type !== FOLDER;

/** @param {string} path @returns {Entry} */
const emptyFolder = (path) => ({ path, content: new Blob([], { type: FOLDER }) });

/** @param {string} path */
const folderOf = (path) => path.slice(0, Math.max(path.lastIndexOf("/"), 0));

/** @param {FileSystemEntry} entry @returns {Promise<Entry[]>} */
async function walk(entry) {
  const path = entry.fullPath.slice(1);
  if (entry.isFile) {
    const file = /** @type {FileSystemFileEntry} */ (entry);
    return [{ path, content: await new Promise((resolve, reject) => file.file(resolve, reject)) }];
  }
  const reader = /** @type {FileSystemDirectoryEntry} */ (entry).createReader();
  /** @returns {Promise<FileSystemEntry[]>} */
  const batch = () => new Promise((resolve, reject) => reader.readEntries(resolve, reject));
  const found = [];
  for (let children = await batch(); children.length; children = await batch()) {
    found.push(await Promise.all(children.map(walk)));
  }
  return found.length ? found.flat(2) : [emptyFolder(path)];
}

/** Must be called during the drop event: the browser empties the list afterwards. @param {DataTransfer} drop */
export async function droppedEntries(drop) {
  const roots = [...drop.items].flatMap((item) => item.webkitGetAsEntry() ?? []);
  if (!roots.length) return pickedEntries(drop.files);
  return (await Promise.all(roots.map(walk))).flatMap((entries, root) => entries.map((entry) => ({ ...entry, root })));
}

/**
 * For each entry, the hidden folders that it lies in, and itself if it is hidden. What the user has picked alone is not
 * hidden. @param {Entry[]} entries
 */
function hiddenParts(entries) {
  const isAlone = rootsOf(entries).length === 1;
  return entries.map(({ path }) =>
    [...path.matchAll(/(^|\/)\.[^/]*/g)]
      .filter(({ index }) => index || !isAlone)
      .map((part) => path.slice(0, part.index + part[0].length)),
  );
}

/** Splits off what is hidden and not among `taken`. @param {Entry[]} entries @param {string[]} taken */
export function select(entries, taken) {
  const [parts, wanted] = [hiddenParts(entries), new Set(taken)];
  const barriers = parts.map((hidden) => hidden.find((part) => !wanted.has(part)));
  const kept = entries.filter((_, at) => !barriers[at]);
  const left = [...new Set(barriers.flatMap((barrier) => barrier ?? []))];
  // A folder that has only hidden entries stays, as with cluster-ctl.
  const emptied = new Set(left.map(folderOf).filter(Boolean));
  for (const path of [...kept.map(({ path }) => path), ...emptied]) {
    for (let folder = folderOf(path); folder; folder = folderOf(folder)) emptied.delete(folder);
  }
  return { entries: [...kept, ...[...emptied].map(emptyFolder)], left, hidden: [...new Set(parts.flat())] };
}

/** The names of the outermost files and folders. @param {Entry[]} entries */
export const rootsOf = (entries) => [...new Set(entries.map(({ path }) => path.split("/")[0]))];

/** @param {Entry[]} entries */
export const sizeOf = (entries) => entries.reduce((sum, { content }) => sum + content.size, 0);

/** One item for each outermost file or folder, without what is hidden. @param {Entry[]} picked @param {string[]} taken @returns {Item[]} */
export function itemsOf(picked, taken) {
  const left = new Set(select(picked, taken).left);
  const groups = Map.groupBy(picked, (entry) => entry.root ?? entry.path.match(/^[^/]*\//)?.[0] ?? entry);
  return [...groups.values()].flatMap((group) => {
    const [[name = ""], { entries }] = [rootsOf(group), select(group, taken)];
    const type = entries.some((entry) => entry.path === name && isFile(entry)) ? "file" : "folder";
    return left.has(name) ? [] : { name, type, entries, size: sizeOf(entries) };
  });
}

/**
 * Uses XMLHttpRequest, because fetch does not report the progress of an upload.
 * @template T @param {string} endpoint @param {Entry[]} entries @param {Query} query
 * @param {(share: number) => void} onProgress @param {AbortSignal} signal @returns {Promise<T>}
 */
export function send(endpoint, entries, query, onProgress, signal) {
  const form = new FormData();
  // Sorting keeps the entries of each folder together, as the peer needs them.
  for (const { path, content } of entries.toSorted((a, b) => (a.path < b.path ? -1 : 1))) {
    form.append("file", content, encodeURIComponent(path));
  }
  return new Promise((resolve, reject) => {
    signal.throwIfAborted();
    const xhr = new XMLHttpRequest();
    xhr.open("POST", urlOf(endpoint, query));
    for (const [name, value] of Object.entries(commonHeaders())) xhr.setRequestHeader(name, value);
    const watch = () => setTimeout(() => xhr.abort(), STALL_MS);
    let watchdog = watch();
    xhr.upload.onprogress = ({ loaded, total }) => {
      clearTimeout(watchdog);
      if (loaded < total) watchdog = watch();
      onProgress(loaded / total);
    };
    xhr.onloadend = () => clearTimeout(watchdog);
    xhr.onload = () => {
      if (!new URL(xhr.responseURL).pathname.endsWith(`/${endpoint}`)) reject(redirected());
      else if (xhr.status === 200) resolve(xhr.responseText);
      else reject(errorFrom(xhr.status, xhr.responseText));
      if (xhr.status === 401) dispatchEvent(new Event("unauthorized"));
    };
    xhr.onerror = () => reject(noAnswer());
    xhr.onabort = () =>
      reject(new ApiError(0, signal.aborted ? "The upload was cancelled." : "The upload has stalled."));
    signal.addEventListener("abort", () => xhr.abort());
    xhr.send(form);
  }).then((body) => JSON.parse(body));
}
