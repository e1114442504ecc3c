// node bundle-thread.mjs SOURCE bundles a thread's entry point with the sources that it imports, and prints the URL.
import { mkdirSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { build } from "rolldown";
import { sourceOf } from "./aliases.mjs";
import { THREAD } from "./threads.mjs";

/** This directory is inside `node_modules`, so that imports of packages resolve and git ignores it. */
const DIRECTORY = new URL("../../node_modules/.threads/", import.meta.url);

/** A thread may start threads itself. */
async function transform(code, id) {
  let replaced;
  for (const [url, name] of code.matchAll(THREAD))
    replaced = (replaced ?? code).replace(url, `new URL("${await bundle(join(id, "..", `${name}.ts`))}")`);
  return replaced;
}

async function bundle(input) {
  const { output } = await build({
    input,
    platform: "node",
    external: (id) => /^[^./]/.test(id) && sourceOf(id) === undefined,
    plugins: [{ name: "sources", resolveId: sourceOf, transform }],
    output: { entryFileNames: "[name]-[hash].mjs", codeSplitting: false },
    write: false,
  });
  // Another process may be loading the same bundle, so it is replaced atomically.
  const [temporary, file] = [`${process.pid}.tmp`, output[0].fileName].map((name) => new URL(name, DIRECTORY));
  mkdirSync(DIRECTORY, { recursive: true });
  writeFileSync(temporary, output[0].code);
  renameSync(temporary, file);
  return file.href;
}

process.stdout.write(await bundle(process.argv[2]));
