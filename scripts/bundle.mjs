// node scripts/bundle.mjs bundles the compiler's output and the libraries into `packages/server/program`. Starting a
// node from the bundle takes two thirds of the work of loading 800 separate files. Names are not minified, so that
// stack traces stay readable.
import { rmSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { dirname, join, relative } from "node:path";
import { fileURLToPath } from "node:url";
import { bundleConsole, isConsoleCurrent } from "./bundle-console.mjs";
import { bundleLibraries, COMMENTS, writeEntryPoints } from "./bundle-libraries.mjs";
import { noticeOf } from "./notice.mjs";

const PACKAGE = fileURLToPath(new URL("../packages/server", import.meta.url));
const COMPILED = join(PACKAGE, "dist");
const PROGRAM = join(PACKAGE, "program");
/**
 * The entry points of processes and threads. They keep the relative paths that they have in `dist`, so that they find
 * each other and the files next to `dist`.
 */
const ENTRIES = [
  "cli/main",
  "daemon/embedded/worker",
  "daemon/proxy/worker",
  "platform/leveldb/thread",
  "platform/leveldb/disk-worker-thread",
];
/** Native modules that `ws` and the agents for HTTP proxies use if they are installed. */
const OPTIONAL = ["bufferutil", "utf-8-validate", "kerberos"];

const require = createRequire(import.meta.url);
const { RECORD, folder, sources } = require("../packages/server/bin/build.cjs");
const codeCache = require("../packages/server/bin/code-cache.cjs");

const slashes = (path) => path.replaceAll("\\", "/");
/**
 * Rewrites `import.meta.url` to each module's original location, because modules resolve other files relative to it.
 */
const places = {
  name: "places",
  transform: (code, id) =>
    id.startsWith(COMPILED)
      ? code.replaceAll("import.meta.url", `PLACE_OF("${slashes(relative(COMPILED, id))}")`)
      : undefined,
  renderChunk: (code, { fileName }, { format }) =>
    code.replaceAll(/PLACE_OF\("(.+?)"\)/g, (_, module) => {
      const place = slashes(relative(dirname(fileName), module));
      const base = format === "cjs" ? 'require("node:url").pathToFileURL(__filename)' : "import.meta.url";
      return `new URL("${place}", ${base})`;
    }),
};

const HTTP = "\0http.cjs";
/**
 * Loads `node:http` with `require`. An `import` reads all of its exports, and one of them loads Node's implementation of
 * `fetch`, which takes about 40 ms in each thread.
 */
const httpWithoutFetch = {
  name: "http without fetch",
  resolveId: (id, importer, { kind }) =>
    /^(node:)?http$/.test(id) && importer !== HTTP && kind === "import-statement" ? HTTP : undefined,
  load: (id) => (id === HTTP ? 'module.exports = require("node:http");' : undefined),
};

async function bundle() {
  // While the record is missing, sherd starts from `dist`.
  rmSync(RECORD, { force: true });
  const made = sources();
  for (const directory of [PROGRAM, codeCache.DIRECTORY]) rmSync(directory, { recursive: true, force: true });
  writeEntryPoints();
  const { rolldown } = await import("rolldown");
  const input = Object.fromEntries(ENTRIES.map((name) => [name, join(COMPILED, `${name}.js`)]));
  const options = {
    platform: "node",
    plugins: [places, httpWithoutFetch],
    external: OPTIONAL,
    checks: { eval: false, ineffectiveChunkOptimization: false },
    // None of sherd's modules is imported for its side effects. A process therefore loads the modules that it uses, and not
    // all that a folder's `index.ts` exports.
    treeshake: { moduleSideEffects: (id) => !id.startsWith(COMPILED) },
  };
  const build = await rolldown({ ...options, input });
  const { output } = await build.write({
    dir: PROGRAM,
    entryFileNames: "[name].cjs",
    chunkFileNames: "shared/[name]-[hash].cjs",
    comments: COMMENTS,
    // V8 can load CommonJS with all its functions compiled (bin/code-cache.cjs).
    format: "cjs",
    strict: true,
    dynamicImportInCjs: false,
    // One other character would double the memory that V8 needs for a file's source.
    charset: "ascii",
  });
  await build.close();
  const modules = output.flatMap((chunk) => (chunk.type === "chunk" ? Object.keys(chunk.modules) : []));
  writeFileSync(join(PROGRAM, "NOTICE"), noticeOf(modules));
  await bundleLibraries(options);
  writeFileSync(RECORD, made);
}

try {
  if (folder() !== "program") await bundle();
  if (!isConsoleCurrent()) await bundleConsole();
  // The cache is for the flags that `sherd` loads its code with, so this step comes last.
  require("../packages/server/bin/v8-flags.cjs").setFlagsForLoading();
  codeCache.fill(PROGRAM);
} catch (error) {
  // A package has no libraries outside the bundle. npm sets this variable while it builds one from a git URL.
  const { npm_command: command, _PACOTE_NO_PREPARE_: gitUrl } = process.env;
  if (command === "pack" || command === "publish" || gitUrl !== undefined) {
    const advice = "Build it with Node.js 22.12 or newer, or install sherd from its tarball.";
    throw new Error(`Bundling failed, so the package cannot be built. ${advice}`, { cause: error });
  }
  // The bundler supports fewer platforms and versions of Node than sherd does.
  console.error(
    "Bundling failed. sherd still works, but has no console or CommonJS build, and may start more slowly.",
    error,
  );
}
