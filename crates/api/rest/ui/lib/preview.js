// Makes the document of a preview. It is shown in a sandboxed frame, which has no origin and runs no script.

import { request } from "./api.js";

/** @import { Entry } from "./types.js" */

const MOST_TEXT = 64 << 10;
export const MOST_MEDIA = 16 << 20;

/** How each kind of file begins, one letter for each byte. @type {[RegExp, string][]} */
const MEDIA = [
  [/^\x89PNG/, "image/png"],
  [/^\xff\xd8\xff/, "image/jpeg"],
  [/^GIF8[79]a/, "image/gif"],
  [/^RIFF.{4}WEBP/s, "image/webp"],
  [/^.{4}ftypavi[fs]/s, "image/avif"],
  [/^(<\?xml[^>]*>|<!--.*?-->|<!DOCTYPE svg[^>]*>|\s)*<svg\s/s, "image/svg+xml"],
  [/^.{4}ftyp(isom|iso2|mp4|avc1|M4V|qt)/s, "video/mp4"],
  [/^.E\xdf\xa3/s, "video/webm"],
  [/^(ID3[^ -~]|\xff[\xf2\xf3\xfb])/, "audio/mpeg"],
  [/^.{4}ftypM4A/s, "audio/mp4"],
  [/^(OggS|fLaC)[^ -~]/, "audio/ogg"],
  [/^RIFF.{4}WAVE/s, "audio/wav"],
];

/** @param {string} cid @param {number} length @param {AbortSignal} signal */
const read = async (cid, length, signal) =>
  (await request("GET", `content/${cid}`, { query: { length }, signal })).blob();

/** @param {Blob} blob @returns {Promise<string>} */
const dataUrl = (blob) =>
  new Promise((resolve, reject) => {
    const reader = new FileReader();
    reader.onload = () => resolve(String(reader.result));
    reader.onerror = () => reject(reader.error);
    reader.readAsDataURL(blob);
  });

/** @param {Uint8Array} bytes */
function asText(bytes) {
  try {
    // As a stream, because the last letter may be cut off.
    const text = new TextDecoder("utf-8", { fatal: true }).decode(bytes, { stream: true });
    return text.includes("\0") || text.startsWith("%PDF-") ? undefined : text;
  } catch {
    return undefined;
  }
}

/** @param {string} body */
const page = (body) =>
  `<!doctype html><html lang="en"><title>Preview</title><link rel="stylesheet" href="style/preview.css">${body}`;

/** Returns no `html` if the file cannot be shown. @param {Entry} file @param {AbortSignal} signal */
export async function previewOf({ cid, size }, signal) {
  const start = await read(cid, MOST_TEXT, signal);
  const bytes = new Uint8Array(await start.arrayBuffer());
  const letters = String.fromCharCode(...bytes.subarray(0, 512));
  const type = MEDIA.find(([pattern]) => pattern.test(letters))?.[1];
  if (!type) {
    const text = asText(bytes)?.replace(/[&<]/g, (sign) => (sign === "&" ? "&amp;" : "&lt;"));
    return { html: text === undefined ? "" : page(`<pre>\n${text}</pre>`), isCut: size > MOST_TEXT };
  }
  if (size > MOST_MEDIA) return { html: "" };
  const source = await dataUrl((size > MOST_TEXT ? await read(cid, size, signal) : start).slice(0, size, type));
  const kind = type.split("/")[0];
  return {
    html: page(kind === "image" ? `<img alt="" src="${source}">` : `<${kind} controls src="${source}"></${kind}>`),
  };
}
