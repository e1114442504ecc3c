import { expect, test } from "vitest";
import { LEVEL_3, LEVEL_4 } from "../../base/index.ts";
import { Rows, shown } from "./testing/rows.ts";
import type { Reply } from "./types.ts";

const SYNTAX = "(error) ERR syntax error";
const HUGE = "9007199254740992";
const invalidTime = (name: string): string => `(error) ERR invalid expire time in '${name}' command`;

test.each([
  ["zunion 1 z aggregate count", SYNTAX],
  ["zinterstore z 1 z aggregate count", SYNTAX],
  ["xreadgroup group g c claim 0 streams s >", SYNTAX],
  ["xread claim 0 streams s 0", SYNTAX],
  ["lpos l a rank -9223372036854775808", "(nil)"],
  [`pexpireat k ${HUGE}`, invalidTime("pexpireat")],
  [`getex k px ${HUGE}`, invalidTime("getex")],
  [`hsetex h px ${HUGE} fields 1 f v`, invalidTime("hsetex")],
])("at format level 3, a script still gets the old reply to %s", (line, reply) => {
  const replyAt = (level: number): string => {
    const rows = new Rows();
    rows.level = level;
    rows.ask("set k v");
    return shown(rows.run("eval", "return redis.pcall(unpack(ARGV))", "0", ...line.split(" ")) as Reply);
  };
  expect(replyAt(LEVEL_3)).toBe(reply);
  expect(replyAt(LEVEL_4)).not.toBe(reply);
});
