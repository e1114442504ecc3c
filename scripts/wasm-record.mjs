// node wasm-record.mjs MODULE records the SHA-256 of a committed module and of its sources, next to the
// module. A unit test compares the record with the repository, and so detects a missing rebuild without a compiler.
import { createHash } from "node:crypto";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";

const packages = join(dirname(fileURLToPath(import.meta.url)), "..", "packages");
const shipped = join(packages, "server", "wasm");

/** The files and folders that each module is built from, relative to its package. */
const SOURCES = {
  "raft-core": ["Cargo.toml", "Cargo.lock", "src"],
  leveldb: ["build.sh", "source.sh", "patches", "src"],
  lua: ["build.sh", "patches", "src"],
  stemmers: ["build.sh", "src"],
  vectors: ["build.sh", "src"],
  bits: ["build.sh", "src"],
};

/** The modules that are committed as source files. */
const EMBEDDED = { bits: join(packages, "server/src/core/execution/commands/machinery/kernel/module.ts") };

export const modules = Object.keys(SOURCES);

const sha256 = (...parts) => {
  const hash = createHash("sha256");
  for (const part of parts) hash.update(part);
  return hash.digest("hex");
};

function filesOf(folder, name) {
  if (name.includes(".")) return [name];
  const names = readdirSync(join(folder, name)).sort();
  return names.map((file) => `${name}/${file}`);
}

/** Returns `{ sources, wasm }`: the hash of the names and contents of all source files, and the hash of the module. */
export function currentRecord(module) {
  const folder = join(packages, module);
  const files = SOURCES[module].flatMap((name) => filesOf(folder, name));
  const sources = files.flatMap((name) => {
    const bytes = readFileSync(join(folder, name));
    return [`${name} ${bytes.length}\n`, bytes];
  });
  return {
    sources: sha256(...sources),
    wasm: sha256(readFileSync(EMBEDDED[module] ?? join(shipped, `${module}.wasm`))),
  };
}

export const shippedRecord = (module) => JSON.parse(readFileSync(join(shipped, `${module}.json`), "utf8"));

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  const module = process.argv[2];
  writeFileSync(join(shipped, `${module}.json`), `${JSON.stringify(currentRecord(module), null, 2)}\n`);
}
