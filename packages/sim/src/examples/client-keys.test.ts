/** `@sherd/client` finds the keys of a command by itself, also if their positions vary. */
import { utf8, utf8Bytes } from "sherd/core/base";
import { commandEntry, flatItemsOf, isAggregate, keysOf, type Reply } from "sherd/core/execution/commands";
import { expect, test } from "vitest";
import { countedKeys, keyCountIn } from "../../../client/src/key-counts.ts";
import type { RespValue } from "../../../client/src/protocol/index.ts";
import { streamsOf } from "../../../client/src/stream-reads.ts";
import { CASES } from "./cases.ts";
import { specsOf } from "./specs.ts";

function valueOf(reply: Reply): RespValue {
  if (isAggregate(reply)) return [...flatItemsOf(reply)].map(valueOf);
  if (reply.type === "integer") return Number(reply.value);
  return reply.type === "bulk" ? reply.bytes : reply.type === "simple" ? reply.text : null;
}

const MORE = ["EVAL script 0 a", "EVAL script 2 a b c", "XREADGROUP COUNT 1 GROUP streams c NOACK STREAMS a b > >"];
const COMMANDS = [...CASES.flatMap(({ commands }) => commands), ...MORE.map((line) => line.split(" "))];

test("the client and the server find the same keys in a command whose first key has no fixed position", () => {
  const compared = new Set<string>();
  for (const words of COMMANDS) {
    const spec = specsOf({ text: "", commands: [words] })[0]!;
    const [, , flags, firstKey, , , , , keySpecs] = valueOf(commandEntry(spec)) as RespValue[];
    if (firstKey !== 0 || !(flags as string[]).includes("movablekeys")) continue;
    const count = keyCountIn(keySpecs);
    const expected = keysOf(spec, words.slice(1).map(utf8Bytes)).map((key) => utf8(key));
    expect(count === undefined ? streamsOf(words) : countedKeys(count, words), words.join(" ")).toEqual(expected);
    compared.add(spec.name);
  }
  expect([...compared]).toEqual(expect.arrayContaining(["eval", "blmpop", "msetex", "xread", "zunion"]));
});

test.each(["EVAL script", "EVAL script 2 a", "EVAL script -1", "EVAL script x a", "XREAD STREAMS a", "XREAD a 0"])(
  "the client leaves the keys of %s to the server",
  (line) => {
    const words = line.split(" ");
    expect(countedKeys({ countAt: 2, firstKey: 3, keyStep: 1 }, line.startsWith("EVAL") ? words : [])).toBeUndefined();
    expect(streamsOf(words)).toBeUndefined();
  },
);
