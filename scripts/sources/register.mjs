// Lets Node import the TypeScript sources of the packages. Tests therefore never see a stale build, and avoid vitest's
// module runner, which is slow to load a module and turns each use of an imported name into the call of a getter.
import module from "node:module";
import { fileURLToPath } from "node:url";

function inSource(position, url, line, column) {
  const origin = module.findSourceMap(url)?.findOrigin(Number(line), Number(column));
  return origin?.lineNumber === undefined
    ? position
    : `${fileURLToPath(url)}:${origin.lineNumber}:${origin.columnNumber}`;
}

process.setSourceMapsEnabled(true);
// Vitest has replaced Node's formatter of stack traces with one that knows only its own source maps.
const format = Error.prepareStackTrace;
Error.prepareStackTrace = (error, frames) => format(error, frames).replace(/(file:\S+\.ts):(\d+):(\d+)/g, inSource);

// Node 20 can run hooks only in a thread of their own.
if (module.registerHooks === undefined) module.register("./hooks.mjs", import.meta.url);
else module.registerHooks(await import("./hooks.mjs"));
