// Checks that the page's copy of Preact is the locked npm package. With --write, makes it so.

import { readFileSync, writeFileSync } from "node:fs";

/** @param {string} path */
const published = (path) => readFileSync(new URL(`node_modules/preact/${path}`, import.meta.url), "utf8");

const FILES = {
  "preact.js": published("dist/preact.mjs"),
  // A bare import would need an import map, which the page's policy forbids.
  "hooks.js": published("hooks/dist/hooks.mjs").replace('from"preact"', 'from"./preact.js"'),
  "LICENSE.txt": published("LICENSE"),
};

for (const [name, text] of Object.entries(FILES)) {
  const copy = new URL(`../../crates/api/rest/ui/vendor/${name}`, import.meta.url);
  if (process.argv.includes("--write")) writeFileSync(copy, text);
  if (readFileSync(copy, "utf8") !== text) {
    console.error(`vendor/${name} differs from the npm package. Run: node vendor.js --write`);
    process.exitCode = 1;
  }
}
