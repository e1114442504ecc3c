/** Documents in chunks on the real store. */

import fc from "fast-check";
import { afterEach, expect, test, vi } from "vitest";
import { groupId, latin1, latin1Bytes, PAGING } from "../../../base/index.ts";
import { scaled } from "../../../base/testing/scale.ts";
import { RowClass } from "../../../storage/store/engine-format.ts";
import { allCommands, ChunkedBulk, type CommandSpec, commandByName, type Handler } from "../../commands/index.ts";
import { KEYS } from "../../commands/testing/random-commands.ts";
import { json } from "../../commands/testing/random-json.ts";
import { testLua } from "../../scripting/testing/lua.ts";
import { Entries, Replica, SLOT } from "../testing/replica.ts";

/** This tag has the hash slot that `Entries` gives to all commands. */
const TAG = "{k10884}";

class Shard extends Replica {
  readonly #log = new Entries().raise();

  constructor(cacheBytes: number, editedRowBytesMax: number) {
    super(cacheBytes, { paging: { ...PAGING, editedRowBytesMax, stringPageBytes: 4 } }, 65_536, {
      lua: testLua,
      shardOf: () => groupId(1),
      onEffect: () => undefined,
    });
  }

  run(line: string): string {
    const { index } = this.#log.add(line);
    this.apply(this.#log);
    return this.replies.get(`${index} 0`) as string;
  }
}

afterEach(() => void vi.restoreAllMocks());

test("replies and charges do not depend on the cache, also in transactions and scripts, and no page leaks", () => {
  let workLeft = 0;
  for (const spec of allCommands.filter(({ name, run }) => name.startsWith("json.") && run !== undefined)) {
    const run = spec.run as Handler;
    vi.spyOn(spec as { run: Handler }, "run").mockImplementation((context, slot, args) => {
      try {
        return run(context, slot, args);
      } finally {
        ({ workLeft } = context);
      }
    });
  }
  const [blobs, warm, cold] = [new Shard(1 << 30, 1 << 20), new Shard(1 << 30, 4), new Shard(0, 4)];
  const fetch = vi.spyOn(cold.keyspace, "fetch");
  const keys = KEYS.map((key) => TAG + key);
  // In the line of a transaction, `@` marks a watched key.
  const commands = json
    .map((words) => words.map((word) => (keys.includes(TAG + word) ? TAG + word : word)).join(" "))
    .filter((line) => !/@|debug/.test(line));
  const script = commands.map(
    (line) => `eval return(redis.pcall(unpack(ARGV))) ${keys.length} ${keys.join(" ")} ${line}`,
  );
  const transaction = fc.array(commands, { minLength: 1, maxLength: 5 }).map((lines) => `exec ${lines.join(" ; ")}`);
  const write = commands.filter((line) => /^json\.(m?set|merge|del|num|arr(app|ins|pop|trim))/.test(line));
  for (const line of fc.sample(fc.oneof(write, script, transaction), scaled(200))) {
    const reply = blobs.run(line);
    expect(warm.run(line), line).toBe(reply);
    const warmWorkLeft = workLeft;
    cold.flush();
    expect([cold.run(line), workLeft], line).toEqual([reply, warmWorkLeft]);
  }
  expect(fetch.mock.calls.filter(([rows]) => rows.some(({ isPage }) => isPage)).length).toBeGreaterThan(50);
  for (const shard of [warm, cold]) {
    shard.run(`del ${keys.join(" ")}`);
    while (shard.machine.hasUnlinkedPages) shard.run("clear");
    shard.flush();
    expect(shard.rowsOf(RowClass.page)).toBe(0);
    shard.expectRepliesToStay();
  }
});

test.each([
  [`json.get ${TAG}0`, 2],
  [`json.get ${TAG}0 $.m399`, 8],
  [`json.get ${TAG}short $.m399`, 2],
  [`json.mget ${TAG}0 ${TAG}1 ${TAG}2 $.m399`, 2],
])("a cold %s needs at most %i fetches", (line, fetchesMax) => {
  const shard = new Shard(0, 64);
  const members = Array.from({ length: 400 }, (_, at) => `"m${at}":"${`${at}`.padEnd(700, "x")}"`);
  for (const key of [0, 1, 2]) shard.run(`json.set ${TAG}${key} $ {${members.join()}}`);
  shard.run(`json.set ${TAG}short $ {${members.slice(-100).join()}}`);
  shard.flush();
  const fetch = vi.spyOn(shard.keyspace, "fetch");
  expect(shard.read(line)).toContain("399");
  expect(fetch.mock.calls.length).toBeGreaterThan(0);
  expect(fetch.mock.calls.length).toBeLessThanOrEqual(fetchesMax);
});

test.each([".", "$"])("a whole document at %s is not joined, and later writes do not change the reply", (path) => {
  const shard = new Shard(0, 64);
  const documentOf = (digit: number): string => `[${Array.from({ length: 5_000 }, () => digit).join()}]`;
  shard.run(`json.set ${TAG} $ ${documentOf(0)}`);
  const spec = commandByName(latin1Bytes("json.get")) as CommandSpec;
  const args = [latin1Bytes(TAG), latin1Bytes(path)];
  const reply = shard.machine.reads.run(spec, SLOT, args, 0, Number.POSITIVE_INFINITY, 1);
  for (let round = 1; round < 30; round += 1) {
    shard.run(round < 4 ? `json.set ${TAG} $[7] ${round}` : `json.set ${TAG} $ ${documentOf(round)}`);
    while (shard.machine.hasUnlinkedPages) shard.run("clear");
    shard.flush();
  }
  expect(reply).toBeInstanceOf(ChunkedBulk);
  expect((reply as ChunkedBulk).chunks.length).toBeGreaterThan(10);
  expect(latin1((reply as ChunkedBulk).bytes)).toBe(path === "$" ? `[${documentOf(0)}]` : documentOf(0));
});
