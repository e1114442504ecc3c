import { readdirSync, readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { COVERAGE_PROBES, coverageProbe, observeCoverage } from "sherd/core/base";
import { expect, test } from "vitest";

const core = fileURLToPath(new URL("../../server/src/core", import.meta.url));

/** The names in the calls of `coverageProbe` in core's sources, including both branches of a conditional. */
function probesInSources(): string[] {
  const files = readdirSync(core, { recursive: true, encoding: "utf8" });
  return files
    .filter((name) => name.endsWith(".ts") && !name.endsWith(".test.ts") && !name.endsWith("base/coverage-probes.ts"))
    .flatMap((name) => [...readFileSync(`${core}/${name}`, "utf8").matchAll(/\bcoverageProbe\(([^;]*)\);/g)])
    .flatMap(([, argument = ""]) => [...argument.matchAll(/"([^"]+)"/g)].map(([, name]) => name as string));
}

test("every declared coverage probe has one call site, and every call site uses a declared probe", () => {
  expect(probesInSources().sort()).toEqual([...COVERAGE_PROBES].sort());
});

test("coverage probes are reported only while an observer is set", () => {
  const seen: string[] = [];
  observeCoverage((name) => seen.push(name));
  coverageProbe("session: gap");
  observeCoverage(undefined);
  coverageProbe("session: unknown");
  expect(seen).toEqual(["session: gap"]);
});
