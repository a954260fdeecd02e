// Numbers, times and identifiers as people read them.

const UNITS = ["B", "KiB", "MiB", "GiB", "TiB", "PiB"];
/** @type {[number, string][]} */
const SPANS = [
  [86_400, "day"],
  [3600, "hour"],
  [60, "minute"],
];

/** The pattern for the name of a tenant or a site. */
export const NAME = "[A-Za-z0-9][\\w.@\\-]{0,63}";

/** @param {number} value */
export const number = (value) => value.toLocaleString("en");

/** @param {number} value @param {string} one */
export const count = (value, one, many = `${one}s`) => `${number(value)} ${value === 1 ? one : many}`;

/** @param {number} value */
export const copies = (value) => count(value, "copy", "copies");

/** @param {import("./types.js").Pin} pin */
export function factors({ replication_factor_min: min, replication_factor_max: max }) {
  return min < 0 ? "On every peer" : min === max ? `${min}` : `${min} to ${max}`;
}

/** @param {number} value */
export function bytes(value) {
  const power = Math.min(Math.floor(Math.log2(Math.max(value, 1)) / 10), UNITS.length - 1);
  return `${number(Number((value / 1024 ** power).toFixed(1)))} ${UNITS[power]}`;
}

/** The peer gives the figures of a quota in bytes. @param {string} error */
export const withUnits = (error) =>
  /over the quota: the limit is \d+ bytes/.test(error)
    ? error.replace(/(\d+)(?: bytes|(?= are| more))/g, (_, value) => bytes(Number(value)))
    : error;

/** @param {number} seconds */
export function duration(seconds) {
  const [size, unit] = SPANS.find(([size]) => seconds >= size) ?? [1, "second"];
  return count(Math.round(seconds / size), unit);
}

/** @param {string} time */
export function relative(time) {
  const seconds = (Date.parse(time) - Date.now()) / 1000;
  if (Math.abs(seconds) < 10) return "just now";
  return seconds < 0 ? `${duration(-seconds)} ago` : `in ${duration(seconds)}`;
}

/** The API writes "no time" as the year 1. @param {string} time */
export const isTime = (time) => Date.parse(time) > 0;

/** A time as an input of the type datetime-local holds it. @param {string} time */
export function localTime(time) {
  const date = new Date(time);
  return new Date(date.getTime() - date.getTimezoneOffset() * 60_000).toISOString().slice(0, 19);
}

/** Shows line breaks, control characters and marks of direction as escapes, as cluster-ctl does. @param {string} text */
export const plain = (text) =>
  text.replace(/[\p{Cc}\p{Bidi_Control}\u2028\u2029]/gu, (letter) =>
    letter < " " && "\n\r\t".includes(letter)
      ? JSON.stringify(letter).slice(1, -1)
      : `\\u{${letter.charCodeAt(0).toString(16)}}`,
  );

/** CIDs and peer IDs begin alike, so the end is kept. @param {string} id */
export const shortId = (id) => (id.length > 18 ? `${id.slice(0, 8)}…${id.slice(-7)}` : id);

/** @param {string} text */
export const looksLikeCid = (text) =>
  /^(Qm[1-9A-Za-z]{44}|ba[a-z2-7]{48,}|bafk[a-z2-7]{8,}|z[1-9A-Za-z]{46,})$/.test(text);
