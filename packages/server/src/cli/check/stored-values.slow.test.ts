import { expect, test } from "vitest";
import { groupId, LEVEL_2, LEVEL_4, latin1, SLOT_COUNT } from "../../core/base/index.ts";
import type { Engine } from "../../core/env/index.ts";
import { Entries, Replica } from "../../core/execution/state-machine/testing/replica.ts";
import { TestCluster } from "../../core/replication/coordinator/testing/cluster.ts";
import { keyClass, RowClass } from "../../core/storage/store/engine-format.ts";
import { StoredRows } from "../../core/storage/store/index.ts";
import type { World } from "../../core/storage/store/testing/world.ts";
import { checkValueIds } from "./shared-ids.ts";
import { StoredValues, type ValueProblem, type ValuesChecked } from "./stored-values.ts";

/** Wraps the fake engine so that it completes its requests without being driven, like a real one. */
const answering = (world: World): Engine =>
  ({
    range(options, done) {
      world.engine.range(options, done);
      world.runUntilIdle();
    },
    getMany(keys, done) {
      world.engine.getMany(keys, done);
      world.runUntilIdle();
    },
  }) as Partial<Engine> as Engine;

async function check({ world }: { readonly world: World }): Promise<{ problems: string[]; checked: ValuesChecked }> {
  const problems: string[] = [];
  const rows = new StoredRows(world.env, answering(world));
  const report = ({ key, what, severity }: ValueProblem): number =>
    problems.push(`${severity === undefined ? "" : `${severity}: `}${key === undefined ? "-" : latin1(key)}: ${what}`);
  const values = new StoredValues(rows, report);
  await values.run();
  await checkValueIds(rows, report);
  return { problems, checked: values.checked };
}

const numbered = (count: number, make: (n: number) => string): string =>
  Array.from({ length: count }, (_, n) => make(n)).join(" ");

/** Returns a replica with values of all types in two databases, and with pages that await garbage collection. */
function filled(): Replica {
  const log = new Entries().raise();
  const long = "x".repeat(5_000);
  log.add(
    `hset {k}hash ${numbered(3_000, (n) => `field-${n} ${n}`)} long ${long} ${long} 1`,
    `hpexpire {k}hash 100000 fields 500 ${numbered(500, (n) => `field-${n}`)}`,
    `rpush {k}list ${numbered(3_000, (n) => `element-${n % 7}`)} ${long}`,
    `zadd {k}zset ${numbered(3_000, (n) => `${n % 50} member-${n}`)}`,
    `sadd {k}set ${numbered(3_000, (n) => `member-${n}`)}`,
    `sadd {k}gone ${numbered(3_000, (n) => `member-${n}`)}`,
    "set {k}string 1",
    `hset {k}small a ${long}`,
    "del {k}gone",
    "ltrim {k}list 100 -200",
    "copy {k}hash {k}copy",
    "move {k}set 1",
  );
  const replica = new Replica(1 << 30);
  replica.apply(log);
  replica.flush();
  return replica;
}

test("intact values pass, even while pages await garbage collection", async () => {
  const replica = filled();
  const { problems, checked } = await check(replica);
  expect(problems).toEqual([]);
  expect(checked).toMatchObject({ keys: 7, values: 6 });
  expect(checked.pages).toBeGreaterThan(300);
  expect(replica.machine.hasUnlinkedPages).toBe(true);
});

/** Returns the engine's key and value of every page. */
async function pagesOf({ world }: Replica): Promise<(readonly [Uint8Array, Uint8Array])[]> {
  const everything = { from: new Uint8Array(0), to: new Uint8Array(8).fill(255), rowsMax: 1e9, bytesMax: 1e9 };
  const rows = world.get<readonly (readonly [Uint8Array, Uint8Array])[]>((done) =>
    world.engine.range({ ...everything, values: true }, ({ rows: found }) => done(found)),
  );
  return rows.filter(([key]) => keyClass(key) === RowClass.page && key.length === 17);
}

const write = ({ world }: Replica, change: (batch: ReturnType<Engine["batch"]>) => void): void => {
  const batch = world.engine.batch();
  change(batch);
  world.get<number>((done) => batch.write(done));
};

test("a missing page is reported with its key", async () => {
  const replica = filled();
  // The pages of the first value come first.
  const [gone] = (await pagesOf(replica))[10] as [Uint8Array, Uint8Array];
  write(replica, (batch) => batch.delete(gone));
  const { problems } = await check(replica);
  expect(problems).toEqual([expect.stringMatching(/^\{k\}hash: its page \d+ is missing or corrupt$/)]);
});

test("a field whose place in the insertion order another field has is reported", async () => {
  const log = new Entries().raise();
  const replica = new Replica(1 << 30);
  log.add(`hset h ${numbered(200, (n) => `field-${n} v`)}`);
  replica.apply(log);
  replica.flush();
  const outdated = await pagesOf(replica);
  expect((await check(replica)).problems).toEqual([]);
  // The same fields get the same pages, but other ordinals.
  const [otherLog, other] = [new Entries().raise(), new Replica(1 << 30)];
  otherLog.add("hset h field-0 v first v", "hdel h first", `hset h ${numbered(200, (n) => `field-${n} v`)}`);
  other.apply(otherLog);
  other.flush();
  write(other, (batch) => batch.put(...(outdated[1] as [Uint8Array, Uint8Array])));
  expect((await check(other)).problems).toEqual(["h: the insertion order of its fields is inconsistent"]);
});

test("the pages of strings and of split elements are checked too", async () => {
  const log = new Entries().raise();
  const long = "x".repeat(5_000);
  log.add(
    `set {k}string ${long}`,
    "setbit {k}string 9000000 1",
    `set {k}gone ${long}`,
    "del {k}gone",
    `rpush {k}list ${long}`,
  );
  const replica = new Replica(1 << 30, {
    paging: { rowBytesMax: 1_024, editedRowBytesMax: 64, stringPageBytes: 64, stepElements: 1_024 },
  });
  replica.apply(log);
  replica.flush();
  // The string has two maps and 80 data pages.
  expect(await check(replica)).toEqual({ problems: [], checked: { keys: 2, values: 2, pages: 82 + 5 } });
  const pages = await pagesOf(replica);
  write(replica, (batch) => {
    for (const [key] of pages.filter((_, at) => at === 10 || at === pages.length - 1)) batch.delete(key);
  });
  expect((await check(replica)).problems).toEqual([
    expect.stringMatching(/^\{k\}list: its page \d+ is missing or corrupt$/),
    expect.stringMatching(/^\{k\}string: its page \d+ is missing or corrupt$/),
  ]);
});

test("a document's chunks must exist and match their summaries", async () => {
  const [log, replica] = [new Entries().raise(), new Replica(1 << 30)];
  log.add(`json.set {k}doc $ [${"1234,".repeat(16_000)}0]`);
  replica.apply(log);
  replica.flush();
  expect(await check(replica)).toEqual({ problems: [], checked: { keys: 1, values: 1, pages: 10 } });
  const [key, value] = (await pagesOf(replica))[3] as [Uint8Array, Uint8Array];
  // The text stays valid, but has one element less.
  const made = value.slice();
  made[made.indexOf(",".charCodeAt(0), 100)] = "7".charCodeAt(0);
  const { env } = replica.world;
  new DataView(made.buffer).setUint32(
    made.length - 4,
    env.checksum(made.subarray(0, -4), env.checksum(key.subarray(4))),
    true,
  );
  write(replica, (batch) => batch.put(key, made));
  expect((await check(replica)).problems).toEqual(["{k}doc: its page 19 does not match its summary"]);
  write(replica, (batch) => batch.delete(key));
  expect((await check(replica)).problems).toEqual(["{k}doc: its page 19 is missing or corrupt"]);
});

test("a leaked page is reported as a note", async () => {
  const replica = filled();
  const [[key, value]] = (await pagesOf(replica)) as [[Uint8Array, Uint8Array]];
  const other = key.slice();
  other[16] = 255;
  other[15] = 255;
  write(replica, (batch) => batch.put(other, value));
  const { problems } = await check(replica);
  expect(problems).toEqual([
    expect.stringMatching(/^note: -: 1 of \d+ pages of value \d+ belong to no key.* disk space;/),
  ]);
});

test("a misplaced page is reported as a wrong order or element count", async () => {
  const replica = filled();
  const pages = await pagesOf(replica);
  const [[, value], [key]] = [pages[10], pages[11]] as [[Uint8Array, Uint8Array], [Uint8Array, Uint8Array]];
  // Give the page the checksum that is valid for its new key.
  const made = value.slice();
  const view = new DataView(made.buffer);
  const seed = replica.world.env.checksum(key.subarray(4));
  view.setUint32(made.length - 4, replica.world.env.checksum(made.subarray(0, -4), seed), true);
  write(replica, (batch) => batch.put(key, made));
  const { problems } = await check(replica);
  expect(problems).toEqual([
    expect.stringMatching(/^\{k\}hash: (the elements of its page|page) \d+ (are out of order|records)/),
  ]);
});

test("value ids that format level 2 assigned twice are reported with their effect", async () => {
  const log = new Entries().raise(LEVEL_2);
  const replica = new Replica(1 << 30);
  const after = async (...lines: string[]): Promise<string[]> => {
    log.add(...lines);
    replica.apply(log);
    replica.flush();
    return (await check(replica)).problems;
  };
  const push = (key: string): string => `rpush ${key} ${numbered(100, () => key.repeat(100))}`;
  expect(await after(push("a"), "ltrim a 0 0", "copy a b", "copy a d")).toEqual([
    expect.stringMatching(/^at risk: b: it has the same value id \(2\) as key .?d.? .*with this version/),
    expect.stringMatching(/^at risk: d: it has the same value id/),
  ]);
  expect(await after("del d")).toEqual([expect.stringMatching(/^at risk: b: its value id 2 was not recorded as used/)]);
  expect(await after(push("c"), "copy a e", "move e 1", push("f"), push("b"))).toEqual(
    expect.arrayContaining([
      expect.stringMatching(/^b: it shares pages with key .?c/),
      expect.stringMatching(/^c: it shares pages with key .?b/),
      expect.stringMatching(/^at risk: f: it has the same value id \(3\) as key .?e.? in database 1/),
    ]),
  );
  log.raise();
  expect(await after("del b c")).toContainEqual(expect.stringMatching(/^note: f: it has the same value id .*harmless/));
});

test("neither the incomplete values of a move nor the value ids that it brings are problems", async () => {
  const cluster = new TestCluster(2);
  const destination = cluster.shards[0]!;
  for (const key of ["a", "b"]) cluster.direct(`sadd ${key} ${numbered(2_000, String)}`);
  cluster.reshard([{ from: 0, to: SLOT_COUNT - 1, group: groupId(1) }]);
  cluster.moveLimits.chunkRowsMax = 4;
  while ((cluster.coordinator.transfer?.rows ?? 0) <= 4) {
    if (cluster.messages.length > 0) cluster.deliver();
    cluster.work();
  }
  destination.restart();
  expect(await check(destination)).toMatchObject({ problems: [], checked: { keys: 1 } });
  cluster.finishMoves();
  destination.restart();
  expect(await check(destination)).toMatchObject({ problems: [], checked: { keys: 2 } });
});

test.each([
  [/^k: .*JSON/, `json.set k $ "${"x".repeat(1_100_000)}"`],
  [/^k: .*Bloom filter/, "bf.insert k capacity 100000 items a"],
])("a value whose pages are intact, but are those of a string, is reported: %s", async (problem, command) => {
  const [replica, other] = [command, `set k ${"y".repeat(1_100_002)}`].map((line) => {
    const [log, one] = [new Entries().raise(LEVEL_4), new Replica(1 << 30)];
    log.add(line, "json.set small $ {}", "bf.add tiny a");
    one.apply(log);
    one.flush();
    return one;
  }) as [Replica, Replica];
  const pages = (await pagesOf(replica)).length;
  expect(await check(replica)).toEqual({ problems: [], checked: { keys: 3, values: 1, pages } });
  for (const page of await pagesOf(other)) write(replica, (batch) => batch.put(...page));
  expect((await check(replica)).problems).toEqual([expect.stringMatching(problem)]);
});
