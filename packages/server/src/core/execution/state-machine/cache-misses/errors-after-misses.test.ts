import { expect, test } from "vitest";
import { LEVEL_2 } from "../../../base/index.ts";
import { NO_LIMITS } from "../limits/command-limits.ts";
import { Entries, Replica } from "../testing/replica.ts";

const MIB = 1024 * 1024;
const VALUE = "v".repeat(10_000);
/** This allows the key `large` and one of the keys `a` and `b`. */
const LIMITS = { command: { ...NO_LIMITS, valuesBytesMax: MIB + 15_000 } };

/** Runs the command in a transaction that reaches its limit only if the command is charged for the key `a`. */
function outcomeOf(line: string, isCached: boolean): unknown {
  const log = new Entries().raise(LEVEL_2);
  const replica = new Replica(1 << 30, LIMITS, 65_536);
  log.add(`set a ${VALUE}`);
  replica.apply(log);
  replica.flush();
  if (!isCached) replica.crash();
  // These writes bring all other keys into memory.
  log.add("del none", `set b ${VALUE}`, `set large ${"v".repeat(MIB)}`, "set written 0");
  replica.apply(log);
  const { index } = log.add(`exec ${line} ; getrange b 0 0 ; getrange large 0 0 ; set written 1`);
  replica.apply(log);
  return [replica.replies.get(`${index} 0`), replica.read("get written")];
}

test.each([
  ["XREADGROUP", "xreadgroup group g c streams none a > >"],
  ["XREAD", "xread streams none a invalid 0"],
  ["MGET", `mget a${" large".repeat(17)}`],
])("a failing %s is charged the same whether or not its keys are cached", (_, line) => {
  expect(outcomeOf(line, false)).toEqual(outcomeOf(line, true));
});
