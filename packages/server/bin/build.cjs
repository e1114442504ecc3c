// Decides which build `sherd` runs: the bundle in `program` (scripts/bundle.mjs), or the compiler's output in `dist` if
// that has changed since the bundle was made. A developer who only compiles therefore never runs stale code.
const { existsSync, readFileSync, statSync } = require("node:fs");
const { join } = require("node:path");

const at = (path) => join(__dirname, "..", path);
/** The file that records the result of `sources` at the time of bundling. */
const RECORD = at("program/made-of.json");
/** npm or the compiler rewrites one of these files with every change. An installed package has none of them. */
const WRITTEN_LAST = [
  "dist/.tsbuildinfo",
  "dist/core/.tsbuildinfo",
  "../client/dist/.tsbuildinfo",
  "../client/dist/protocol/.tsbuildinfo",
  "../../node_modules/.package-lock.json",
].map(at);

/** Returns a fingerprint of the bundle's inputs, or undefined in an installed package. */
function sources() {
  const times = WRITTEN_LAST.map((file) => statSync(file, { throwIfNoEntry: false })?.mtimeMs);
  return times.some((time) => time !== undefined) ? JSON.stringify(times) : undefined;
}

function folder() {
  if (!existsSync(RECORD)) return "dist";
  const now = sources();
  return now === undefined || now === readFileSync(RECORD, "utf8") ? "program" : "dist";
}

module.exports = { RECORD, folder, sources };
