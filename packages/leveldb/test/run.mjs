// node run.mjs PROGRAM.wasm [ARGUMENT...] runs one of LevelDB's test programs on an in-memory file system, and exits
// with the program's exit code.
import { readdirSync, readFileSync } from "node:fs";
import { normalize } from "node:path/posix";
import { WASI } from "node:wasi";

/** The error results of a file operation (`HostError` in src/env.cc). */
const MISSING = -1;
const FAILED = -3;

/** A file that is removed or replaced while it is open can still be read, as on a disk. */
class MemoryFile {
  size = 0;
  #bytes = new Uint8Array(4096);

  append(bytes) {
    const size = this.size + bytes.length;
    if (size > this.#bytes.length) {
      const larger = new Uint8Array(Math.max(2 * this.#bytes.length, size));
      larger.set(this.#bytes.subarray(0, this.size));
      this.#bytes = larger;
    }
    this.#bytes.set(bytes, this.size);
    this.size = size;
  }

  read(offset, length) {
    return this.#bytes.subarray(offset, Math.min(this.size, offset + length));
  }
}

const files = new Map();
const directories = new Set(["/", "/test", "/tmp"]);
const opened = [];

// A database that LevelDB 1.20 has written, for tolerate_corruption_test.cc.
const old = "leveldb-1.20";
directories.add(`/${old}`);
for (const name of readdirSync(new URL(old, import.meta.url))) {
  const file = new MemoryFile();
  file.append(readFileSync(new URL(`${old}/${name}`, import.meta.url)));
  files.set(`/${old}/${name}`, file);
}

const bytes = (at, length) => new Uint8Array(exports.memory.buffer, at >>> 0, length >>> 0);
const path = (at, length) => normalize(Buffer.from(bytes(at, length)).toString()).replace(/(?<=.)\/$/, "");
const parent = (name) => normalize(`${name}/..`).replace(/(?<=.)\/$/, "");
const childrenOf = (directory) =>
  [...files.keys(), ...directories].filter((name) => name !== "/" && parent(name) === directory);

const host = {
  open(at, length, write) {
    const name = path(at, length);
    if (write) {
      if (!directories.has(parent(name))) return MISSING;
      files.set(name, new MemoryFile());
    }
    const file = files.get(name);
    return file === undefined ? MISSING : opened.push(file) - 1;
  },
  read(file, to, length, offset) {
    const found = opened[file].read(offset, length);
    bytes(to, found.length).set(found);
    return found.length;
  },
  write(file, from, length) {
    opened[file].append(bytes(from, length));
    return 0;
  },
  sync: () => 0,
  close(file) {
    opened[file] = undefined;
    return 0;
  },
  size(at, length) {
    const name = path(at, length);
    return files.get(name)?.size ?? (directories.has(name) ? 0 : MISSING);
  },
  remove: (at, length) => (files.delete(path(at, length)) ? 0 : MISSING),
  rename(from, length, to, toLength) {
    const file = files.get(path(from, length));
    if (file === undefined) return MISSING;
    files.delete(path(from, length));
    files.set(path(to, toLength), file);
    return 0;
  },
  mkdir(at, length) {
    directories.add(path(at, length));
    return 0;
  },
  removeDirectory(at, length) {
    const name = path(at, length);
    if (childrenOf(name).length > 0) return FAILED;
    return directories.delete(name) ? 0 : MISSING;
  },
  list(at, length) {
    const name = path(at, length);
    if (!directories.has(name)) return MISSING;
    const names = Buffer.from(
      childrenOf(name)
        .map((child) => `${child.slice(child.lastIndexOf("/") + 1)}\0`)
        .join(""),
    );
    bytes(exports.reserveInput(names.length), names.length).set(names);
    return names.length;
  },
  micros: () => performance.now() * 1000,
  mayRead: () => 1,
  mayOpen: () => 1,
  yield: () => undefined,
  outOfMemory() {
    throw new Error("out of memory");
  },
};

const [program, ...programArguments] = process.argv.slice(2);
const { TOLERATE_CORRUPTION } = process.env;
const wasi = new WASI({
  version: "preview1",
  args: [program, ...programArguments],
  // See env.cc.
  env: TOLERATE_CORRUPTION === undefined ? {} : { TOLERATE_CORRUPTION },
});
const instance = await WebAssembly.instantiate(new WebAssembly.Module(readFileSync(program)), {
  ...wasi.getImportObject(),
  host,
});
const { exports } = instance;
process.exitCode = wasi.start(instance);
