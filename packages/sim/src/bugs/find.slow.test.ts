import { readdirSync, readFileSync } from "node:fs";
import { InvariantViolation, SherdError } from "sherd/core/base";
import { expect, test } from "vitest";
import { regressions } from "../regressions/runs.ts";
import { Violation } from "../world/index.ts";
import { bugByName, bugs } from "./bugs.ts";
import { patched } from "./cross-shard-bugs.ts";
import { isExpected } from "./expectation.ts";
import { findBug, goalOfBug } from "./find.ts";
import { INVARIANTS } from "./invariants.ts";

const BUG = bugByName("messages-early")!;
const thrown = (cause: Error): Violation => new Violation("a node does not throw", String(cause), { cause });

test("a bug without a cached seed is found", () => {
  const { failure, result } = findBug({ ...BUG, name: "not cached" });
  expect([failure, result.violation?.invariant]).toEqual([undefined, BUG.breaks]);
});

test("a bug whose hook throws a TypeError does not count as found", () => {
  const log = (): never => {
    throw new TypeError("append is not a function");
  };
  const goal = goalOfBug({ ...BUG, make: () => ({ log }) });
  expect(goal.missOf(goal.run(1n))).toMatch(/violated instead.*TypeError: append is not/);
});

test.each(["linearizability", "replicas catch up"])(
  "a violation of %s without the bug ends the search",
  (invariant) => {
    const store = (): never => {
      throw new Violation(invariant, "in every run");
    };
    const { failure } = findBug({ ...BUG, name: "innocent", breaks: "linearizability", timing: () => ({ store }) });
    expect(failure).toContain(`seed 1: without the bug, ${invariant}`);
  },
);

test("a patch of an inherited method ends with its run", () => {
  class Names extends Set<string> {}
  const restore = patched(Names, () => ({ has: () => true })).patch!();
  expect(new Names().has("x")).toBe(true);
  restore();
  expect(new Names().has("x")).toBe(false);
});

test("only the named invariant, assertion or error counts", () => {
  const named = ["linearizability", { assertion: "page exists" }, { error: "SHERD_LOG_DAMAGED" }] as const;
  const counts = (violation: Violation): boolean => isExpected(violation, named);
  expect(counts(new Violation("linearizability", ""))).toBe(true);
  expect(counts(new Violation("replicas catch up", ""))).toBe(false);
  expect(counts(thrown(new InvariantViolation("every page exists")))).toBe(true);
  expect(counts(thrown(new InvariantViolation("terms grow")))).toBe(false);
  expect(counts(thrown(new SherdError("SHERD_LOG_DAMAGED", "")))).toBe(true);
  expect(counts(thrown(new SherdError("SHERD_STORE_DAMAGED", "")))).toBe(false);
  expect(counts(thrown(new SherdError("SHERD_LOG_DAMAGED", "", { cause: new TypeError("hook") })))).toBe(false);
});

test("every invariant that a bug may name is reported by a checker", () => {
  const root = new URL("../", import.meta.url);
  const sources = readdirSync(root, { recursive: true, encoding: "utf8" })
    .filter((name) => name.endsWith(".ts") && !name.endsWith(".test.ts") && !name.startsWith("bugs"))
    .map((name) => readFileSync(new URL(name, root), "utf8"))
    .join("");
  expect(INVARIANTS.filter((name) => !sources.includes(`"${name}"`))).toEqual([]);
});

test("no two bugs or regression runs share a name, and with it a cached seed", () => {
  const names = [...bugs, ...regressions].map(({ name }) => name);
  expect(names.filter((name, at) => names.indexOf(name) !== at)).toEqual([]);
});
