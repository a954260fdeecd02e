import { fileURLToPath } from "node:url";
import { build } from "esbuild";

/** Returns @helia/verified-fetch as a script for a page, where it is the global `helia`. */
export async function heliaScript() {
  const bundle = await build({
    stdin: {
      contents: 'export { createVerifiedFetch } from "@helia/verified-fetch"',
      resolveDir: fileURLToPath(new URL(".", import.meta.url)),
    },
    bundle: true,
    globalName: "helia",
    write: false,
  });
  return bundle.outputFiles[0]?.text ?? "";
}
