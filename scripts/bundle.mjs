// node scripts/bundle.mjs: puts what the compiler made together with the libraries in `packages/server/program`. A node starts from these few
// files with two thirds of the work that finding and reading eight hundred takes. Names stay, so that traces can be read.
import { readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { dirname, join, relative } from "node:path";
import { fileURLToPath } from "node:url";

const PACKAGE = fileURLToPath(new URL("../packages/server", import.meta.url));
const COMPILED = join(PACKAGE, "dist");
const PROGRAM = join(PACKAGE, "program");
/** What a process or a thread begins with. They lie where they do in `dist`, so each finds the others, and what is beside `dist`. */
const ENTRIES = [
  "cli/main",
  "daemon/embedded/worker",
  "platform/leveldb/thread",
  "platform/leveldb/disk-worker-thread",
];

const { RECORD, folder, sources } = createRequire(import.meta.url)("../packages/server/bin/build.cjs");

const slashes = (path) => path.replaceAll("\\", "/");
/** A module names other files from its own place, which is another one here. */
const places = {
  name: "places",
  transform: (code, id) =>
    id.startsWith(COMPILED)
      ? code.replaceAll("import.meta.url", `PLACE_OF("${slashes(relative(COMPILED, id))}")`)
      : undefined,
  renderChunk: (code, { fileName }) =>
    code.replaceAll(/PLACE_OF\("(.+?)"\)/g, (_, module) => {
      const place = slashes(relative(dirname(fileName), module));
      return `new URL("${place}", import.meta.url)`;
    }),
};

/** The licences of the libraries whose code is in `modules`: they want to go with it. */
function licences(modules) {
  const packages = new Set(modules.flatMap((id) => /^.*node_modules[\\/](?:@[^\\/]+[\\/])?[^\\/]+/.exec(id) ?? []));
  return [...packages].map((directory) => {
    const { name, version, license } = JSON.parse(readFileSync(join(directory, "package.json"), "utf8"));
    const file = readdirSync(directory).find((one) => /^licen[cs]e/i.test(one));
    const text = file === undefined ? "" : `\n${readFileSync(join(directory, file), "utf8").trim()}\n`;
    return `${name} ${version} (${license})\n${text}`;
  });
}

async function bundle() {
  const { rolldown } = await import("rolldown");
  // From here until it is written again, starts load `dist`.
  rmSync(RECORD, { force: true });
  const made = sources();
  rmSync(PROGRAM, { recursive: true, force: true });
  const input = Object.fromEntries(ENTRIES.map((name) => [name, join(COMPILED, `${name}.js`)]));
  const build = await rolldown({ input, platform: "node", plugins: [places], checks: { eval: false } });
  const { output } = await build.write({
    dir: PROGRAM,
    entryFileNames: "[name].js",
    chunkFileNames: "shared/[name]-[hash].js",
  });
  await build.close();
  const modules = output.flatMap((chunk) => (chunk.type === "chunk" ? Object.keys(chunk.modules) : []));
  writeFileSync(join(PROGRAM, "NOTICE"), licences(modules).join(`\n${"-".repeat(80)}\n`));
  writeFileSync(RECORD, made);
}

if (folder() !== "program") {
  try {
    await bundle();
  } catch (error) {
    // The bundler runs on fewer platforms and versions of Node than sherd does.
    console.error(
      "The program could not be put together; sherd runs all the same, from more files, and starts later.",
      error,
    );
  }
}
