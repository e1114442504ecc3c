// Builds what programs import: `sherd` as an ES module and as CommonJS, and the CommonJS build of the client.
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";

const inPackages = (path) => fileURLToPath(new URL(`../packages/${path}`, import.meta.url));
const SERVER = inPackages("server/dist");
const PROGRAM = inPackages("server/program");
const CLIENT = inPackages("client/dist");
const CLIENT_CJS = join(CLIENT, "cjs");
const CLIENT_ENTRIES = ["index", "protocol/index"];
/** Every start would have to read the other comments. */
export const COMMENTS = { legal: true, annotation: false, jsdoc: false };

function write(path, text) {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, text);
}

/** Copies the declarations that `entries` need into a folder that TypeScript takes for CommonJS. */
function copyDeclarations(from, to, entries) {
  write(join(to, "package.json"), '{ "type": "commonjs" }\n');
  const modules = new Set(entries);
  for (const module of modules) {
    const text = readFileSync(join(from, `${module}.d.ts`), "utf8");
    write(join(to, `${module}.d.ts`), text);
    for (const [, path] of text.matchAll(/(?:from |import[ (])"(\.[^"]+)\.[jt]s"/g))
      modules.add(join(module, "..", path));
  }
}

/** Writes every file that the manifests export. Where the bundler does not run, these lead to the compiler's output. */
export function writeEntryPoints() {
  rmSync(CLIENT_CJS, { recursive: true, force: true });
  copyDeclarations(CLIENT, CLIENT_CJS, CLIENT_ENTRIES);
  copyDeclarations(SERVER, join(PROGRAM, "types"), ["index", "client"]);
  const forward = (path, target) => write(path, `module.exports = require("${target}");\n`);
  forward(join(CLIENT_CJS, "index.js"), "../index.js");
  forward(join(CLIENT_CJS, "protocol/index.js"), "../../protocol/index.js");
  forward(join(PROGRAM, "client.cjs"), "@sherd/client");
  forward(join(PROGRAM, "index.cjs"), "../dist/index.js");
  write(join(PROGRAM, "index.mjs"), 'export * from "../dist/index.js";\n');
}

/** `options` are the bundler's options for the server's code. */
export async function bundleLibraries(options) {
  const { build, rolldown } = await import("rolldown");
  await build({
    input: Object.fromEntries(CLIENT_ENTRIES.map((name) => [name, join(CLIENT, `${name}.js`)])),
    platform: "node",
    output: { dir: CLIENT_CJS, format: "cjs", strict: true, preserveModules: true },
  });
  // The node runs in a thread with its own bundle, so this one omits the modules that an index merely re-exports.
  const treeshake = {
    moduleSideEffects: (id) => ([SERVER, CLIENT].some((own) => id.startsWith(own)) ? false : undefined),
  };
  const server = await rolldown({ ...options, input: join(SERVER, "index.js"), treeshake });
  await server.write({ file: join(PROGRAM, "index.mjs"), codeSplitting: false, comments: COMMENTS });
  await server.write({
    file: join(PROGRAM, "index.cjs"),
    codeSplitting: false,
    comments: COMMENTS,
    format: "cjs",
    strict: true,
  });
  await server.close();
}
