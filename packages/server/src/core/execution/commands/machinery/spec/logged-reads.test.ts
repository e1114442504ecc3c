import { expect, test } from "vitest";
import { latin1Bytes } from "../../../../base/index.ts";
import { mayBeLogged } from "../../index.ts";
import { commandByName, shardCommandOf } from "../../table.ts";
import type { CommandSpec } from "../../types.ts";

function mayLog(line: string): boolean {
  const [name, ...args] = line.split(" ").map((text) => latin1Bytes(text));
  return mayBeLogged(shardCommandOf(commandByName(name as Uint8Array) as CommandSpec, args), args);
}

test.each(["GET k", "HGETALL k", "XREAD STREAMS k 0", "SORT_RO k", "EVAL_RO x 0", "XINFO GROUPS k", "SRANDMEMBER k"])(
  "%s may be logged",
  (line) => expect(mayLog(line)).toBe(true),
);

test.each([
  "SET k v",
  "EVAL x 0",
  "PING",
  "DBSIZE",
  "XREAD BLOCK 0 STREAMS k 0",
  "XREAD BLOCK x STREAMS k",
  "SORT_RO k BY w*",
  "OBJECT IDLETIME k",
  "MEMORY USAGE k",
  "BF.DEBUG k",
])("%s is not a read that may be logged", (line) => expect(mayLog(line)).toBe(false));
