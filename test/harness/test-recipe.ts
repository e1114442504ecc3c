import { readFileSync } from "node:fs";

/** Returns the test file that the manual prints for a test runner. */
export function testRecipe(runner: "vitest" | "jest"): string {
  const page = readFileSync(new URL("../../docs/use/embedding.md", import.meta.url), "utf8");
  const section = page.slice(page.indexOf("## In a test suite"));
  const [file, requires] = Array.from(section.matchAll(/^```js\n(.*?)^```$/gms), ([, code]) => code);
  if (file === undefined || requires === undefined) throw new Error("The manual has no recipe for test suites.");
  return runner === "vitest" ? file : requires + file.replaceAll(/^import .*\n/gm, "");
}
