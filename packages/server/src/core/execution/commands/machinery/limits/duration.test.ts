import { expect, test } from "vitest";
import { latin1Bytes } from "../../../../base/index.ts";
import { commandByName } from "../../table.ts";
import type { CommandSpec } from "../../types.ts";
import { mayBeLong } from "./duration.ts";

function isLong(line: string): boolean {
  const [name, ...args] = line.split(" ").map((text) => latin1Bytes(text));
  return mayBeLong(commandByName(name as Uint8Array) as CommandSpec, args);
}

test.each([
  ["LPOP k", "LPOP k 1001"],
  ["SPOP k 1000", "SPOP k 9223372036854775807"],
  ["ZMPOP 1 count MIN", "ZMPOP 1 k MIN COUNT 5000"],
  ["BLMPOP 0 1 k LEFT COUNT 5", "BLMPOP 0 1 k LEFT COUNT 5000"],
  ["XAUTOCLAIM k g c 0 0", "XAUTOCLAIM k g c 0 0 COUNT 5000"],
  ["XREADGROUP GROUP g c COUNT 5 STREAMS k >", "XREADGROUP GROUP g c STREAMS k >"],
  ["XREADGROUP GROUP g c COUNT 1 STREAMS k >", "XREADGROUP GROUP g c COUNT 0 STREAMS k >"],
  ["XADD k MAXLEN 5 * f v", "XADD k ACKED MAXLEN 5 * f v"],
  ["SET k ifdeq", "SET k v IFDEQ 0123456789abcdef"],
  ["JSON.SET k $.a[0].b 1", "JSON.SET k $.a[*].b 1"],
  ["JSON.NUMINCRBY k .a.n 1", "JSON.NUMINCRBY k $..n 1"],
  ["JSON.DEL k", "JSON.DEL k $[?(@.a)]"],
  ["JSON.TOGGLE k $['a'][-1]", "JSON.TOGGLE k $[1:]"],
  ["JSON.ARRAPPEND k $ [1,2]", "JSON.ARRAPPEND k $[1,2] 1"],
  ["JSON.SET k $ {}", "JSON.MERGE k $ {}"],
  ["JSON.SET k a 1", "JSON.MSET k a 1 k $..a 1"],
  ["JSON.ARRPOP k a", 'JSON.STRAPPEND k a "x"'],
  ["DELEX k IFEQ v", "DELEX k IFDNE 0123456789abcdef"],
])("%s is short, and %s may be long", (short, long) => {
  expect([isLong(short), isLong(long)]).toEqual([false, true]);
});
