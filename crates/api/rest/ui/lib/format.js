// Numbers, times and identifiers as people read them.

const BINARY = { base: 1024, units: ["B", "KiB", "MiB", "GiB", "TiB", "PiB"] };
const DECIMAL = { base: 1000, units: ["B", "kB", "MB", "GB", "TB", "PB"] };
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

/** Follows a count of pins. @param {number} [shards] */
export const withShards = (shards) => (shards ? ` (${count(shards, "shard")})` : "");

/** @param {number} value */
export const copies = (value) => count(value, "copy", "copies");

/** @param {{replication_factor_min: number, replication_factor_max: number}} pin */
export function factors({ replication_factor_min: min, replication_factor_max: max }) {
  return min < 0 ? "On every peer" : min === max ? `${min}` : `${min} to ${max}`;
}

/** @param {number} value */
const isRoundDecimal = (value) => /^\d{1,3}0{3,}$/.test(String(value));

/**
 * A round decimal size, such as a quota of 400 MB, has decimal units, and any other has binary ones.
 * @param {number} value @param {number} like a size that the value is compared with, and whose kind of unit it takes
 */
export function bytes(value, like = value) {
  const { base, units } = isRoundDecimal(like) ? DECIMAL : BINARY;
  const power = units.findLastIndex((_, power) => Math.max(value, 1) >= base ** power);
  return `${number(Number((value / base ** power).toFixed(isRoundDecimal(value) && base === 1000 ? 2 : 1)))} ${units[power]}`;
}

/** @param {string} text such as "400MB" or "1.5 GiB" */
export function parseBytes(text) {
  const [, digits = "", unit] =
    text
      .trim()
      .toLowerCase()
      .match(/^(\d+(?:,\d{3})*(?:\.\d+)?) *(\w+)$/) ?? [];
  for (const { base, units } of [DECIMAL, BINARY]) {
    const power = units.findIndex((each) => [unit, `${unit}b`].includes(each.toLowerCase()));
    if (power >= 0) return Math.round(Number(digits.replaceAll(",", "")) * base ** power);
  }
  throw new Error(`"${text}" is not a size. Give a number and a unit, such as 400 MB or 1.5 GiB.`);
}

/** The peer gives the figures of a quota in bytes. @param {string} error */
export function withUnits(error) {
  const limit = error.match(/over the quota: the limit is (\d+) bytes/)?.[1];
  return limit
    ? error.replace(/(\d+)(?: bytes|(?= are| more))/g, (_, value) => bytes(Number(value), Number(limit)))
    : error;
}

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
