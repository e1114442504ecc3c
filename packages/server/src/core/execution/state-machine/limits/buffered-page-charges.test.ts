import { afterEach, expect, test, vi } from "vitest";
import { groupId, LEVEL_7, LEVEL_8, type Level } from "../../../base/index.ts";
import { testLua } from "../../scripting/testing/lua.ts";
import { RowContext } from "../rows/row-context.ts";
import { Entries, Replica } from "../testing/replica.ts";

const ELEMENTS = 600;
const SCANS = 20;
const member = (at: number): string => String(at).padEnd(100, "x");
const adds = Array.from({ length: ELEMENTS }, (_, at) => `zadd {ccg}k ${at} ${member(at)}`);
const scans = Array.from({ length: SCANS }, () => "zscan {ccg}k 0 count 9999 match none");

const inTransaction = (lines: readonly string[]): string => `exec ${lines.join(" ; ")}`;
const asCall = (line: string): string => `redis.call('${line.replaceAll(" ", "','")}')`;
const inScript = (lines: readonly string[]): string => `eval ${lines.map(asCall).join("")} 1 {ccg}`;

afterEach(() => void vi.restoreAllMocks());

function workOf(line: string, level: Level): number {
  const begin = vi.spyOn(RowContext.prototype, "begin");
  const replica = new Replica(1 << 30, {}, undefined, {
    lua: testLua,
    shardOf: () => groupId(1),
    onEffect: () => undefined,
  });
  const entries = new Entries().raise(level);
  const { index } = entries.add(line);
  replica.apply(entries);
  expect(replica.replies.get(`${index} 0`)).not.toContain("(error)");
  return (begin.mock.contexts.at(-1) as RowContext).usedWorkBytes;
}

test.each([
  ["a transaction", inTransaction],
  ["a script", inScript],
  [
    "a script in a transaction",
    (lines: readonly string[]) => inTransaction([...adds, inScript(lines.slice(ELEMENTS))]),
  ],
])("from level 8 on, %s is charged for scans of its own pages, but not for single elements", (_, wrap) => {
  const extraWorkOf = (lines: readonly string[]): number => workOf(wrap(lines), LEVEL_8) - workOf(wrap(lines), LEVEL_7);
  expect(extraWorkOf([...adds, ...adds])).toBe(0);
  // A leaf holds fewer than ten of these members.
  expect(extraWorkOf([...adds, ...scans])).toBeGreaterThan(SCANS * (ELEMENTS / 10) * 512);
});
