import fc from "fast-check";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { scaled } from "../../../core/base/testing/scale.ts";
import type { Reply } from "../../../core/execution/commands/index.ts";
import {
  REDIS_8,
  RedisOracle,
  redis8Version,
  redisVersion,
  valkeyVersion,
} from "../../../core/execution/commands/testing/redis.ts";
import { Rows, shown } from "../../../core/execution/commands/testing/rows.ts";
import { withShortLaps } from "../../../core/execution/state-machine/testing/old-values.ts";
import { textOf } from "../../data/index.ts";
import { TrackedRows } from "./testing/tracked-rows.ts";
import { type Draw, LATER_MS, SMALL_WORKLOADS, times, WORKLOADS, type Workload } from "./testing/workloads.ts";

type Ask = (words: readonly string[]) => Promise<string>;

const askerOf =
  (rows: Rows): Ask =>
  async ([name = "", ...args]) =>
    shown(rows.run(name, ...args) as Reply);

/** These depend on the server or on the time of a command. */
const UNCOPIED = / "(radix-tree-\w+|seen-time|active-time|lag|idmp-\w+|[ip]ids-\w+|nacked-count)" [^ \]]+/g;

/** Reads the key `k` as a client does. */
async function contentsOf(ask: Ask, isOrdered: boolean): Promise<string> {
  const read = (line: string): Promise<string> => ask(line.split(" "));
  const names = async (line: string): Promise<string[]> => (await read(line)).slice(2, -2).split('" "');
  const readers: Record<string, () => Promise<string>> = {
    async hash() {
      const fields = await names("hkeys k");
      const all = (isOrdered ? fields : fields.sort()).join(" ");
      return `${all} ${await read(`hmget k ${all}`)} ${await read(`hpexpiretime k fields ${fields.length} ${all}`)}`;
    },
    list: () => read("lrange k 0 -1"),
    set: async () => (await names("smembers k")).sort().join(" "),
    zset: () => read("zrange k 0 -1 withscores"),
    stream: async () => (await read("xinfo stream k full count 0")).replace(UNCOPIED, ""),
    string: () => read("get k"),
  };
  const type = await read("type k");
  return `${type} ${await read("pexpiretime k")} ${await (readers[type]?.() ?? read("dump k"))}`;
}

function linesOf(draw: Draw, workload: Workload): string | string[] {
  const choice = draw(100);
  if (choice === 0) return ["del k", ...workload.fill(1 + draw(40))];
  if (choice === 1) return ["copy k {k}2", "rename {k}2 k"];
  if (choice < 6) return workload.fill(1 + draw(200));
  if (choice < 14) return choice < 10 ? `pexpireat k ${LATER_MS + draw(9)}` : "persist k";
  return workload.edits[draw(workload.edits.length)]?.() ?? [];
}

async function follow(name: string, seed: number, size: number, ask: Ask, isOrdered: boolean): Promise<void> {
  let state = seed;
  const draw: Draw = (limit) => {
    state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0;
    return Math.floor((state / 2 ** 32) * limit);
  };
  const workload = (WORKLOADS[name] ?? SMALL_WORKLOADS[name])?.(draw) as Workload;
  const source = new TrackedRows("k");
  // In about half of the runs, numbers wrap around and are reused within a round.
  const lap = draw(2) === 0 ? 9 + draw(60) : undefined;
  const run = (line: string) => (lap === undefined ? source.ask(line) : withShortLaps(lap, () => source.ask(line)));
  await ask(["set", "k", "another value", "pxat", String(LATER_MS)]);
  for (let round = 0; round < (size > 1_000 ? 8 : 25); round += 1) {
    source.nowMs += 1;
    const lines = round === 0 ? workload.fill(size) : times(1 + draw(9), () => linesOf(draw, workload)).flat();
    for (const line of lines) run(line);
    const replies = await Promise.all((await source.changes()).map((command) => ask(command.map(textOf))));
    expect(replies.filter((reply) => reply.startsWith("(error)"))).toEqual([]);
    const [wanted, found] = [await contentsOf(askerOf(source), isOrdered), await contentsOf(ask, isOrdered)];
    if (found === wanted) continue;
    let at = 0;
    while (found[at] === wanted[at]) at += 1;
    const near = (text: string): string => text.slice(Math.max(0, at - 100), at + 100);
    expect(near(found), `size ${size}, round ${round}`).toBe(near(wanted));
  }
}

const check = (name: string, target: () => Ask, isOrdered: boolean): Promise<void> =>
  fc.assert(
    fc.asyncProperty(fc.noBias(fc.nat()), async (seed) => {
      for (const size of name in WORKLOADS ? [3, 60, 3_000] : times(12, (at) => 1 + at))
        await follow(name, seed + size, size, target(), isOrdered);
    }),
    { numRuns: scaled(1), endOnFailure: true },
  );

const NAMES = Object.keys({ ...WORKLOADS, ...SMALL_WORKLOADS });

test.each(NAMES)("a %s in sherd equals the source after every round", (name) =>
  check(name, () => askerOf(Object.assign(new Rows(), { nowMs: 1_000 })), name.endsWith("ordered hash")),
);

for (const [program, version, names] of [
  ["valkey-server", valkeyVersion(), NAMES.filter((name) => !["json", "bloom"].includes(name))],
  ["redis-server", redisVersion(), ["stream"]],
  [REDIS_8, redis8Version(), ["stream", "ordered hash"]],
] as const) {
  describe.skipIf(version === undefined)(`in ${program}`, () => {
    let server: RedisOracle;
    beforeAll(async () => {
      server = await RedisOracle.start(program);
    });
    afterAll(() => server.stop());

    // These servers do not keep the insertion order of a hash with TTLs.
    test.each<string>(names)("a %s equals the source after every round", (name) =>
      check(name, () => (words) => server.asker.ask(words), false),
    );
  });
}

test.each([
  ["hash", (n: number) => `hset k ${n} ${"v".repeat(150)}`, "hset", 230],
  ["list", () => `rpush k ${"v".repeat(700)}`, "lset", 950],
])("a write that changes no count is found anywhere in a large %s", async (_type, add, set, splittingBytes) => {
  const source = new TrackedRows("k");
  times(6_000, (n) => source.ask(add(n)));
  source.skipChanges();
  for (let n = 1; n < 600; n += 1) {
    const lines = [n, 5_999 - 7 * n].map((at) => `${set} k ${at} ${"w".repeat(splittingBytes)}`);
    for (const line of lines) source.ask(line);
    const words = (await source.changes()).flatMap((command) => command.slice(2).map(textOf));
    expect(words.sort()).toEqual(lines.flatMap((line) => line.split(" ").slice(2)).sort());
  }
});
