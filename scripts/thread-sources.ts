import { rmSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { build } from "rolldown";
import type { Plugin } from "vitest/config";

/** Matches the expression with which sherd names the compiled entry point of a thread. */
const THREAD = /(?<=startThread\()new URL\("([\w-]+)\.js", import\.meta\.url\)/g;
/**
 * This directory is inside `node_modules`, so that imports of packages resolve and git ignores it. Each run has its
 * own.
 */
const DIRECTORY = fileURLToPath(new URL(`../node_modules/.threads/${process.pid}`, import.meta.url));

/**
 * Tests run the TypeScript sources, but vitest does not compile the threads that the code under test starts. This
 * plugin bundles each thread's entry point with the project's files that it imports.
 */
export function threadSources(): Plugin {
  const modules = new Map<string, Promise<string>>();
  process.once("exit", () => rmSync(DIRECTORY, { recursive: true, force: true }));

  async function compile(source: string): Promise<string> {
    const file = join(DIRECTORY, `${modules.size}.js`);
    // A thread may start threads itself.
    const plugins = [{ name: "thread-sources", transform }];
    await build({
      input: source,
      platform: "node",
      external: /^[^./]/,
      plugins,
      output: { file, codeSplitting: false },
      logLevel: "warn",
    });
    return pathToFileURL(file).href;
  }

  async function transform(code: string, id: string): Promise<string | undefined> {
    let replaced: string | undefined;
    for (const [url, name] of code.matchAll(THREAD)) {
      const source = join(id, "..", `${name}.ts`);
      const file = modules.get(source) ?? compile(source);
      modules.set(source, file);
      replaced = (replaced ?? code).replace(url, `new URL("${await file}")`);
    }
    return replaced;
  }

  return {
    name: "thread-sources",
    enforce: "pre",
    transform,
    // The bundles exist for one run only, so a module that names one must not be cached.
    configureVitest: ({ experimental_defineCacheKeyGenerator: defineCacheKey }) =>
      defineCacheKey(({ sourceCode }) => (sourceCode.includes("startThread(") ? false : undefined)),
  };
}
