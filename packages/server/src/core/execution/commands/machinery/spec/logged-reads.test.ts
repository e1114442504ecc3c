import { expect, test } from "vitest";
import { latin1Bytes } from "../../../../base/index.ts";
import { mayBeLogged } from "../../index.ts";
import { commandByName, commandsByOpcode, loggedReadOf, shardCommandOf } from "../../table.ts";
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

/** A read of a later level also needs a check of that level in `PathChooser`, and so does a later option. */
test("the logged reads are those that replicas of format level 9 can apply", () => {
  const opcodes = commandsByOpcode.flatMap((spec) => loggedReadOf(spec)?.opcode ?? []);
  expect(opcodes.map((opcode) => opcode - 0x8000)).toEqual([
    1, 4, 11, 15, 16, 17, 19, 26, 27, 28, 31, 68, 69, 70, 71, 74, 75, 200, 206, 207, 209, 303, 304, 305, 306, 307, 308,
    309, 310, 314, 315, 320, 321, 322, 323, 343, 344, 345, 346, 347, 351, 352, 355, 356, 357, 358, 359, 360, 362, 363,
    370, 371, 372, 376, 409, 410, 411, 416, 432, 433, 434, 435, 438, 439, 440, 441, 442, 446, 454, 455, 456, 457, 467,
    470, 471, 472, 481, 484, 485, 486, 487, 490, 492, 494, 497, 561, 563, 620, 624, 650, 651, 662, 667, 668, 669, 670,
    671, 672, 673, 684, 685, 686, 687, 689, 692,
  ]);
});
