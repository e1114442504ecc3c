// Loads the bundle from bytecode that the build has compiled, which saves a third of the work of a start. Node's own
// compile cache holds only the top level of each file, and Node 20 has none. Bytecode is valid for one version of Node, so
// a package has no cache. Without a valid entry, a file is compiled as usual.
const { existsSync, mkdirSync, readdirSync, readFileSync, renameSync, writeFileSync } = require("node:fs");
const { dirname, join } = require("node:path");
const { cachedDataVersionTag, setFlagsFromString } = require("node:v8");
const { Script } = require("node:vm");
const { crc32 } = require("node:zlib");

const DIRECTORY = join(__dirname, "../dist/code-cache");
/** An entry is the checksum of the bytecode, and then the bytecode. */
const CHECKSUM_BYTES = 4;

/** V8 compares only the length of the source, so the name has its checksum. The tag covers V8's version and flags. */
const entryOf = (source) => join(DIRECTORY, `${cachedDataVersionTag()}`, `${source.length}-${crc32(source)}`);

const compile = (filename, source, cachedData) =>
  new Script(`(function (exports, require, module, __filename, __dirname) {${source}\n})`, { filename, cachedData });

/** V8 would run corrupt bytecode unchecked. */
function bytecodeOf(source) {
  const path = entryOf(source);
  if (!existsSync(path)) return undefined;
  const entry = readFileSync(path);
  const bytecode = entry.subarray(CHECKSUM_BYTES);
  return bytecode.length > 0 && crc32(bytecode) === entry.readUInt32LE() ? bytecode : undefined;
}

const modules = new Map();

/** Does what `require` does for a file of the bundle, which names other files only by their complete relative paths. */
function load(file) {
  if (!modules.has(file)) {
    const module = { exports: {} };
    modules.set(file, module);
    const source = readFileSync(file);
    const run = compile(file, source, bytecodeOf(source)).runInThisContext();
    const requireBeside = (id) => (id.startsWith(".") ? load(join(dirname(file), id)) : require(id));
    run(module.exports, requireBeside, module, file, dirname(file));
  }
  return modules.get(file).exports;
}

/** Adds the missing entries for the scripts in `program`. The caller must have set the flags with which they are loaded. */
function fill(program) {
  const shared = readdirSync(join(program, "shared")).map((name) => join("shared", name));
  for (const file of ["cli/main.cjs", ...shared].map((path) => join(program, path))) {
    const source = readFileSync(file);
    const path = entryOf(source);
    if (existsSync(path)) continue;
    setFlagsFromString("--no-lazy");
    const script = compile(file, source);
    setFlagsFromString("--lazy");
    const bytecode = script.createCachedData();
    const checksum = Buffer.alloc(CHECKSUM_BYTES);
    checksum.writeUInt32LE(crc32(bytecode));
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(`${path}.${process.pid}`, Buffer.concat([checksum, bytecode]));
    renameSync(`${path}.${process.pid}`, path);
  }
}

module.exports = { DIRECTORY, fill, load };
