import { readFileSync } from "node:fs";
import { expect, test } from "vitest";

/** `import type` and `import()` load nothing at the start, whereas `import { type X }` does. */
const LOADING_IMPORT = /^(?:import|export) (?!type )[^;"]*?from "([^"]+)"/gm;

function librariesOf(...entries: readonly string[]): string[] {
  const files = new Set(entries.map((entry) => new URL(entry, import.meta.url).href));
  const libraries = new Set<string>();
  for (const file of files) {
    for (const [, target = ""] of readFileSync(new URL(file), "utf8").matchAll(LOADING_IMPORT)) {
      if (target.startsWith(".")) files.add(new URL(target, file).href);
      else if (!/^(node:|@sherd\/client)/.test(target)) libraries.add(target);
    }
  }
  return [...libraries];
}

test("a proxy loads none of a node's libraries, each of which would add to its memory", () => {
  // The libraries for misspelled variables and for byte-order marks are small.
  const marks = "@exodus/bytes/encoding-lite.js";
  expect(librariesOf("../../cli/main.ts", "../../cli/proxy.ts")).toEqual(["commander", "damerau-levenshtein", marks]);
  expect(librariesOf("worker.ts")).toEqual([marks]);
});
