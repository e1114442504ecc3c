import { expect, test } from "vitest";
import { LEVEL_2, LEVEL_3 } from "../../base/index.ts";
import { Rows, shown } from "./testing/rows.ts";
import type { Reply } from "./types.ts";

const SYNTAX = "ERR syntax error";
const INVALID_ID = "ERR Invalid stream ID specified as stream command argument";

/** The errors are those of release 0.2.0. */
test.each([
  ["set k v ifeq v", SYNTAX],
  ["set k v ifdne v ex 0", SYNTAX],
  ["bitcount k x", SYNTAX],
  ["hscan k 0 novalues", SYNTAX],
  ["zscan k 0 noscores count 5", SYNTAX],
  ["sscan k 0 novalues", SYNTAX],
  ["xadd k acked * f v", INVALID_ID],
  ["xtrim k maxlen 1 delref", SYNTAX],
  ["xread streams s +", INVALID_ID],
  ["xread block 0 streams s +", INVALID_ID],
  ["xreadgroup group g c streams s +", INVALID_ID],
])("below format level 3, a script still gets the old error for %s", (line, error) => {
  const errorAt = (level: number): string => {
    const rows = new Rows();
    rows.level = level;
    rows.ask("xgroup create s g 0 mkstream");
    return shown(rows.run("eval", "return redis.pcall(unpack(ARGV))", "0", ...line.split(" ")) as Reply);
  };
  expect(errorAt(LEVEL_2)).toBe(`(error) ${error}`);
  expect(errorAt(LEVEL_3)).not.toBe(`(error) ${error}`);
});
