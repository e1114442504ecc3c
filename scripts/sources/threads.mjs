// A thread does not inherit the module hooks, and tests start many threads. They therefore run bundles of the sources.
import { execFileSync } from "node:child_process";
import { fileURLToPath } from "node:url";

/** Matches the expression with which sherd names the compiled entry point of a thread. */
export const THREAD = /(?<=startThread\()new URL\("([\w-]+)\.js", import\.meta\.url\)/g;
const BUNDLER = fileURLToPath(new URL("bundle-thread.mjs", import.meta.url));
const bundles = new Map();

/** Rewrites a module so that it starts its threads from `threadBundle`. No line moves. */
export function withBundledThreads(code) {
  const replaced = code.replace(THREAD, 'threadBundle(new URL("$1.ts", import.meta.url))');
  return replaced === code ? code : `${replaced}\nimport { threadBundle } from "${import.meta.url}";`;
}

/** Returns the URL of an entry point's bundle. The bundler has no synchronous API, so it runs in a child process. */
export function threadBundle(source) {
  const path = fileURLToPath(source);
  if (!bundles.has(path)) {
    // A test may have set options that are meant for the code under test.
    const env = { ...process.env, NODE_OPTIONS: "" };
    bundles.set(path, new URL(execFileSync(process.execPath, [BUNDLER, path], { env, encoding: "utf8" })));
  }
  return bundles.get(path);
}
