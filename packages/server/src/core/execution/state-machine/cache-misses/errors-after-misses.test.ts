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

test("XGROUP DELCONSUMER reads ahead although a cache miss has left its tree half changed", () => {
  const ids = Array.from({ length: 300 }, (_, at) => `${at + 1}-0`);
  for (let acknowledged = 4; acknowledged < 40; acknowledged += 4) {
    const log = new Entries().raise();
    const replica = new Replica(1 << 30, { blockingReadsFromWorkBytes: Number.POSITIVE_INFINITY }, 65_536);
    const reading = ["xgroup create s g 0", "xreadgroup group g c streams s >"];
    log.add(...ids.map((id) => `xadd s ${id} f v`), ...reading, `xack s g ${ids.slice(0, acknowledged).join(" ")}`);
    replica.apply(log);
    replica.flush();
    replica.crash();
    // These reads load the consumer's index, and only some of the pending entries.
    for (let at = 300; at > 0; at -= 15) replica.read(`xpending s g ${at}-0 ${at}-0 1 c`);
    const { index } = log.add("xgroup delconsumer s g c");
    replica.apply(log);
    expect(replica.replies.get(`${index} 0`)).toBe(`${300 - acknowledged}`);
  }
});

test("trimming with DELREF does not fetch the entries that are not pending", () => {
  const log = new Entries().raise();
  const replica = new Replica(1 << 30, { blockingReadsFromWorkBytes: Number.POSITIVE_INFINITY }, 65_536);
  log.add(...Array.from({ length: 2_000 }, (_, at) => `xadd s ${at + 1}-0 f ${"v".repeat(300)}`));
  log.add("xgroup create s g 1000-0", "xreadgroup group g c count 2 streams s >");
  replica.apply(log);
  replica.flush();
  replica.crash();
  log.add("xtrim s maxlen 1 delref");
  replica.apply(log);
  expect(replica.read("xlen s")).toBe("1");
  expect(replica.world.store?.stats.cacheMisses).toBeLessThan(30);
});
