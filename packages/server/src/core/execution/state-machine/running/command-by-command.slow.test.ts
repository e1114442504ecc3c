import fc from "fast-check";
import { expect, test } from "vitest";
import { LEVEL_1, LEVEL_NEWEST, latin1Bytes, ONE_ENTRY_REQUEST_LIMITS, SherdError } from "../../../base/index.ts";
import { scaled } from "../../../base/testing/scale.ts";
import { type CommandSpec, commandByOpcode } from "../../commands/index.ts";
import { COMMAND_LIMITS } from "../limits/command-limits.ts";
import { Entries, Replica, SLOT } from "../testing/replica.ts";

const KIB = 1024;

const KEYS = ["a", "b", "c", "d"];
const key = fc.constantFrom(...KEYS);
/** Some values are too large to be fetched with their metadata. */
const value = fc.constantFrom("1", "x", "y".repeat(5 * KIB));
const command: fc.Arbitrary<string> = fc.oneof(
  fc.tuple(key, value).map(([k, v]) => `set ${k} ${v}`),
  fc.tuple(key, value).map(([k, v]) => `append ${k} ${v}`),
  key.map((k) => `incr ${k}`),
  key.map((k) => `getdel ${k}`),
  key.map((k) => `psetex ${k} 5 v`),
  fc.tuple(key, key).map(([k, to]) => `rename ${k} ${to}`),
  fc.tuple(key, key).map(([k, to]) => `bitop or ${to} ${k} ${to}`),
  fc.tuple(key, key).map((both) => `del ${both.join(" ")}`),
  key.map((k) => `move ${k} 1`),
  fc.tuple(key, key).map(([k, to]) => `copy ${k} ${to} db 1 replace`),
  fc.constantFrom("flushall", "swap 0 1"),
);
/** The commands that a transaction may contain. */
const inExec = command.filter((one) => one !== "flushall" && one !== "swap 0 1");
const line = fc.oneof(
  { weight: 5, arbitrary: command },
  {
    weight: 1,
    arbitrary: fc.array(inExec, { minLength: 1, maxLength: 4 }).map((commands) => `exec ${commands.join(" ; ")}`),
  },
);

test("state and replies do not depend on the cache or on what happens between two commands", () => {
  const entries = fc.array(fc.array(line, { minLength: 1, maxLength: 6 }), { minLength: 1, maxLength: 5 });
  /** What happens between two commands: nothing, a flush, a power failure, or both. */
  const events = fc.array(fc.nat(3), { minLength: 1, maxLength: 12 });
  fc.assert(
    fc.property(entries, events, (written, happens) => {
      const log = new Entries().raise();
      for (const lines of written) {
        log.logTimeMs += 3;
        log.add(...lines);
      }
      const warm = new Replica(1 << 30);
      warm.apply(log);
      const cold = new Replica(0);
      let places = 0;
      cold.apply(log, () => {
        const event = happens[places % happens.length] as number;
        places += 1;
        if (event === 1 || event === 3) cold.flush();
        // The crashes are limited, because a replica that never flushes would otherwise never finish.
        if (event < 2 || places > 60) return false;
        cold.crash();
        return true;
      });
      expect(cold.replies).toEqual(warm.replies);
      expect(cold.machine.applied).toEqual(warm.machine.applied);
      for (const database of ["one", "the other"]) {
        for (const each of KEYS) {
          expect(cold.read(`get ${each}`)).toBe(warm.read(`get ${each}`));
          expect(cold.versionOf(each)).toBe(warm.versionOf(each));
        }
        expect(cold.machine.keyspace.database(0), database).toEqual(warm.machine.keyspace.database(0));
        log.add("swap 0 1");
        for (const replica of [cold, warm]) replica.apply(log);
      }
    }),
    { numRuns: scaled(60) },
  );
});

test.each(["xreadgroup group g c streams absent large > >", "xread streams small large 0 0"])(
  "a transaction reaches its memory limit whatever is cached, although `%s` fails at its first key",
  (failing) => {
    const limits = { command: { ...COMMAND_LIMITS, valuesBytesMax: 8 * KIB } };
    const [warm, cold] = [1 << 30, 0].map((cacheBytes) => {
      const log = new Entries().raise();
      log.add("set small 1", `set large ${"x".repeat(5 * KIB)}`);
      const replica = new Replica(cacheBytes, limits);
      replica.apply(log);
      replica.flush();
      log.add(`exec set small 2 ; ${failing} ; set written ${"y".repeat(5 * KIB)}`);
      replica.apply(log);
      return [[...replica.replies.values()].at(-1), replica.read("exists written")];
    });
    expect(warm).toEqual([expect.stringContaining("SHERD_VALUES_TOO_LARGE"), "0"]);
    expect(cold).toEqual(warm);
  },
);

test("WATCH sees a change between two commands of one entry", () => {
  const log = new Entries().raise();
  const replica = new Replica(1 << 30);
  replica.apply(log);
  const entry = log.add("set a 1", "set a 2", "set b 1");
  let watched = 0;
  replica.apply(log, () => {
    if (replica.machine.applied.commandsApplied === 1) watched = replica.versionOf("a");
    return false;
  });
  expect(watched).toBe(entry.index * 8192);
  expect(replica.versionOf("a")).toBe(watched + 1);
  log.add(`exec a@${watched} ; set a mine`, `exec a@${watched + 1} ; set a yours`);
  replica.apply(log);
  expect([...replica.replies.values()].slice(-2)).toEqual(["(nil)", "[OK]"]);
});

test("a retried read learns of changes since its last attempt, also within an entry and across a level change", () => {
  const log = new Entries();
  log.add("set old 1");
  log.raise();
  const replica = new Replica(1 << 30);
  const get = commandByOpcode(1) as CommandSpec;
  const changed = (key: string, since: number): boolean =>
    replica.machine.reads.changedSince(get, SLOT, [latin1Bytes(key)], since);
  const before = replica.machine.applied.nextVersion;
  replica.apply(log);
  log.add("set a 1", "set b 1", "set a 2");
  const places: number[] = [];
  replica.apply(log, () => places.push(replica.machine.applied.nextVersion) === 0);
  const [first, second] = places as [number, number];
  expect(second).toBe(first + 1);
  expect([changed("a", first), changed("b", first), changed("b", second)]).toEqual([true, true, false]);
  expect([changed("old", before), changed("old", first)]).toEqual([true, false]);
  expect(changed("a", replica.machine.applied.nextVersion)).toBe(false);
});

test("an unknown opcode stops the replica after the earlier commands have been applied once", () => {
  const log = new Entries().raise();
  log.add("incr a", "unknown", "incr a");
  const replica = new Replica(0);
  for (let tries = 0; tries < 2; tries += 1) {
    expect(() => replica.apply(log)).toThrow(SherdError);
    replica.keyspace.setAppliedIndex(replica.machine.applied.index);
    replica.flush();
    replica.crash();
    expect(replica.machine.applied.commandsApplied).toBe(1);
  }
  expect(replica.read("get a")).toBe('"1"');
});

const many = (count: number, line: (n: number) => string): string =>
  Array.from({ length: count }, (_, n) => line(n)).join(" ; ");
/** As many arguments as a command may have. */
const keysOf = (count: number): string => Array.from({ length: count }, (_, n) => `k${n}`).join(" ");

test.each([
  ["parts of a large value", many(ONE_ENTRY_REQUEST_LIMITS.transactionCommandsMax, () => "getrange large 5 6")],
  ["writes of one key", many(ONE_ENTRY_REQUEST_LIMITS.transactionCommandsMax, () => "incr n")],
  ["writes of many keys", many(ONE_ENTRY_REQUEST_LIMITS.transactionCommandsMax, (n) => `set k${n} v ex 100`)],
  ["keys", many(4, () => `del ${keysOf(16_383)}`)],
  ["pairs", many(4, () => `mset ${keysOf(16_382)}`)],
  ["copies of a large value", many(8, (n) => `copy large to${n}`)],
  ["changes of one", many(8, () => "setrange large 0 x")],
  ["new ends of one", many(8, (n) => `pexpire large ${1_000 + n}`)],
  ["walks over one", many(17, () => "bitcount large")],
  ["walks over one that write another", many(8, () => "bitop not to large")],
  ["large values that grow", many(8, (n) => `setrange new${n} 8388607 x`)],
])("an EXEC with as many %s as level 1 allows does the same at level 2", (_, commands) => {
  const [first, newest] = [false, true].map((raised) => {
    const log = raised ? new Entries().raise() : new Entries();
    log.add("setrange large 8388607 x");
    const entry = log.add(`exec ${commands}`);
    const replica = new Replica(1 << 30);
    replica.apply(log);
    expect(replica.machine.level).toBe(raised ? LEVEL_NEWEST : LEVEL_1);
    return [replica.replies.get(`${entry.index} 0`), replica.machine.keyspace.keys];
  });
  expect(first?.[0]).toMatch(/^\[/);
  expect(newest).toEqual(first);
});

const tiny = { ...COMMAND_LIMITS, rowsMax: 8, valuesBytesMax: 16 * KIB, workBytesMax: 64 * KIB };
const large = "v".repeat(6 * KIB);

test.each([
  [
    "values that it looks at",
    "exec getrange a 0 0 ; getrange b 0 0 ; getrange c 0 0 ; set d 1",
    /SHERD_VALUES_TOO_LARGE/,
  ],
  [
    "values of one name in several databases",
    "exec 1 getrange a 0 0 ; 2 getrange a 0 0 ; 3 getrange a 0 0 ; set d 1",
    /SHERD_VALUES_TOO_LARGE/,
  ],
  ["rows that it looks for", `exec ${Array(9).fill("strlen n").join(" ; ")} ; set d 1`, /SHERD_TRANSACTION_TOO_COSTLY/],
  [
    "bytes that it writes",
    `exec ${Array(12).fill(`set d ${large}`).join(" ; ")} ; set d 1`,
    /SHERD_TRANSACTION_TOO_COSTLY/,
  ],
])("a command with too many %s is refused without effect, whether they were in memory or not", (_, line, refusal) => {
  const log = new Entries().raise();
  log.add(`set a ${large}`, `set b ${large}`, `set c ${large}`);
  log.add(...[1, 2, 3].map((database) => `copy a a db ${database}`));
  const refused = log.add(line);
  const fewer = log.add("exec getrange a 0 0 ; getrange a 1 1 ; getrange a 2 2 ; getrange b 0 0");
  const replies = [1 << 30, 0].map((cacheBytes) => {
    const replica = new Replica(cacheBytes, { command: tiny });
    replica.apply(log, () => {
      replica.flush();
      return false;
    });
    expect(replica.replies.get(`${refused.index} 0`)).toMatch(refusal);
    expect(replica.replies.get(`${fewer.index} 0`)).toBe('["v" "v" "v" "v"]');
    expect(replica.read("exists d")).toBe("0");
    expect(replica.read("strlen a")).toBe(String(large.length));
    return [...replica.replies];
  });
  expect(replies[1]).toEqual(replies[0]);
});

test("an EXEC whose replies exceed 16 MiB in total is rolled back at level 2", () => {
  const log = new Entries().raise(2);
  log.add(`setrange a ${6 * KIB * KIB - 1} x`);
  const [allowed, refused] = [2, 3].map((count) => log.add(`exec set d ${count} ; ${many(count, () => "get a")}`));
  const replica = new Replica(1 << 30);
  replica.apply(log);
  expect(replica.replies.get(`${allowed?.index} 0`)?.length).toBeGreaterThan(12 * KIB * KIB);
  expect(replica.replies.get(`${refused?.index} 0`)).toMatch(
    /^\(error\) ERR the transaction's replies exceed 16777216 bytes/,
  );
  expect(replica.read("get d")).toBe('"2"');
});

test("a time-sliced EXEC has the same random members, new pages and limits as an uninterrupted one", () => {
  const log = new Entries().raise();
  const filled = (line: (n: number) => string): string[] => Array.from({ length: 300 }, (_, n) => line(n));
  log.add(...filled((n) => `sadd {k}set ${n}`), ...filled((n) => `hset {k}hash ${n} value-${n}`));
  const exec = log.add(
    "exec spop {k}set ; srandmember {k}set 3 ; copy {k}set a ; spop a 2 ; copy {k}hash b ; hset b f v ; spop {k}set ; del d",
  );
  log.add("exec get large ; set large 1 ; get large", "exec incr n ; spop a ; copy a c", "spop c 5");
  const [whole, inParts] = [Number.POSITIVE_INFINITY, 0].map((clockCheckBytes) => {
    const replica = new Replica(clockCheckBytes === 0 ? 0 : 1 << 30, { clockCheckBytes });
    let places = 0;
    replica.apply(log, () => {
      places += 1;
      // The rows that the transaction has read are evicted, and a read runs in between.
      if (clockCheckBytes === 0) replica.flush();
      replica.read("srandmember {k}set 5");
      return false;
    });
    return { replica, places };
  }) as [{ replica: Replica; places: number }, { replica: Replica; places: number }];
  expect(inParts.places).toBeGreaterThan(whole.places + 8);
  expect(whole.replica.replies.get(`${exec.index} 0`)).toMatch(/^\[/);
  expect(inParts.replica.replies).toEqual(whole.replica.replies);
  for (const look of ["smembers {k}set", "smembers a", "smembers c", "hgetall b"])
    expect(inParts.replica.read(look)).toBe(whole.replica.read(look));
});
