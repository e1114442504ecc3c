import fc from "fast-check";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { LEVEL_2, LEVEL_3, type Level } from "../../../../base/index.ts";
import { scaled } from "../../../../base/testing/scale.ts";
import { ours } from "../../testing/as-redis.ts";
import type { Command } from "../../testing/random-commands.ts";
import { LAGGING_KEY, readingAndRemoving, settingCounters } from "../../testing/random-streams.ts";
import { RedisOracle, valkeyVersion } from "../../testing/redis.ts";
import { Rows } from "../../testing/rows.ts";

const SEQUENCES = scaled(120);
const UNKNOWN = "(nil)";

function rowsAt(level: Level): Rows {
  const rows = new Rows();
  rows.level = level;
  return rows;
}

/** Extracts the counters from an XINFO reply about one group. */
function countersIn(reply: string): { readonly read: string; readonly lag: string } {
  const [, read, lag] = /"entries-read" (\S+) "lag" ([^ \]]+)/.exec(reply) ?? [];
  if (read === undefined || lag === undefined) throw new Error(`no group in ${reply}`);
  return { read, lag };
}

/** "entries-read/lag" of a group that has read two of six entries, after these commands. */
function countersAfter(level: Level, lines: string): string {
  const rows = rowsAt(level);
  for (let id = 1; id <= 6; id += 1) rows.ask(`xadd s ${id} f v`);
  rows.ask("xgroup create s g 0");
  for (const line of `read 2, ${lines}`.split(", "))
    expect(rows.ask(line.replace(/^read (\d)/, "xreadgroup group g c count $1 streams s >"))).not.toMatch(/error/);
  const counters = countersIn(rows.ask("xinfo groups s"));
  expect(countersIn(rows.ask("xinfo stream s full"))).toEqual(counters);
  return `${counters.read}/${counters.lag}`;
}

// The last column is what release 0.2.0 answers.
test.each([
  ["read 1", "3/3", "3/3"],
  ["xtrim s maxlen 1", "2/1", "2/4"],
  ["xtrim s maxlen 1, read 1", "6/0", "3/3"],
  ["xtrim s maxlen 0", "2/0", "2/4"],
  ["xtrim s minid 5, read 1", "5/1", "3/3"],
  ["xadd s maxlen 2 7 f v, read 1", "6/1", "3/4"],
  ["xdel s 3 4 5, read 1", "6/0", "3/3"],
  ["xdel s 3, read 1", "(nil)/(nil)", "3/3"],
  ["xdel s 3, read 9", "6/0", "5/1"],
  ["xdel s 1 2 3", "2/3", "2/4"],
  ["xgroup setid s g 0 entriesread 4, read 1", "1/5", "5/1"],
  ["xgroup setid s g 3 entriesread 3, read 1", "4/2", "4/2"],
  ["xsetid s 6 entriesadded 20 maxdeletedid 2, read 9", "20/0", "6/14"],
])("entries-read and lag after %s: %s, at level 2 %s", (lines, current, level2) => {
  expect(countersAfter(LEVEL_3, lines)).toBe(current);
  expect(countersAfter(LEVEL_2, lines)).toBe(level2);
});

test("XGROUP SETID to the last delivered id discards a wrong entries-read of level 2", () => {
  const rows = rowsAt(LEVEL_2);
  for (let id = 1; id <= 6; id += 1) rows.ask(`xadd s ${id} f v`);
  rows.ask("xgroup create s g 2 entriesread 2");
  rows.ask("xtrim s maxlen 1");
  rows.ask("xreadgroup group g c streams s >");
  rows.level = LEVEL_3;
  expect(countersIn(rows.ask("xinfo groups s")).lag).toBe("3");
  rows.ask("xgroup setid s g 6-0");
  expect(countersIn(rows.ask("xinfo groups s")).lag).toBe("0");
});

const GROUPS = ["xinfo", "groups", LAGGING_KEY];

/** The true lag: how many entries follow the last delivered one. */
function undelivered(rows: Rows): string {
  const lastId = /"last-delivered-id" "([\d-]+)"/.exec(ours(rows, GROUPS))?.[1];
  return String(rows.ask(`xrange ${LAGGING_KEY} (${lastId} +`).split('["f" "v"]').length - 1);
}

test("the lag is the number of undelivered entries, or unknown", () => {
  fc.assert(
    fc.property(readingAndRemoving, (commands) => {
      const rows = rowsAt(LEVEL_3);
      for (const command of commands) {
        ours(rows, command);
        expect([undelivered(rows), UNKNOWN], command.join(" ")).toContain(countersIn(ours(rows, GROUPS)).lag);
      }
    }),
    { numRuns: SEQUENCES },
  );
});

const version = valkeyVersion();
if (version === undefined) console.warn("SKIPPED: lag compared with Valkey's; no valkey-server 9 on this machine");

describe.skipIf(version === undefined)("as Valkey", () => {
  let valkey: RedisOracle;
  beforeAll(async () => {
    valkey = await RedisOracle.start("valkey-server");
  });
  afterAll(() => valkey.stop());

  async function compare(commands: readonly Command[]): Promise<void> {
    const rows = rowsAt(LEVEL_3);
    await valkey.asker.ask(["flushall"]);
    const answers = await Promise.all(commands.flatMap((one) => [valkey.asker.ask(one), valkey.asker.ask(GROUPS)]));
    for (const [at, command] of commands.entries()) {
      const where = `${at}: ${command.join(" ")}`;
      expect(ours(rows, command), where).toBe(answers[2 * at]);
      const { read, lag } = countersIn(ours(rows, GROUPS));
      const theirs = countersIn(answers[2 * at + 1] as string);
      expect(read, where).toBe(theirs.read);
      expect([theirs.lag, undelivered(rows)], where).toContain(lag);
    }
  }

  test("entries-read is Valkey's; the lag is Valkey's or the true one", async () => {
    await fc.assert(fc.asyncProperty(settingCounters, compare), { numRuns: SEQUENCES });
  });
});
