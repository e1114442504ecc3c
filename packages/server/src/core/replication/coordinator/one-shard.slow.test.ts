import fc from "fast-check";
import { expect, test } from "vitest";
import { groupId, latin1Bytes, slot } from "../../base/index.ts";
import { scaled } from "../../base/testing/scale.ts";
import { keysOf, needsCoordinator, type Reply, slotOfKey } from "../../execution/commands/index.ts";
import { bitmaps, type Command, keys, sequenceOf, strings } from "../../execution/commands/testing/random-commands.ts";
import { anyOnStreams } from "../../execution/commands/testing/random-streams.ts";
import { geo, hyperloglogs, sorting } from "../../execution/commands/testing/random-types.ts";
import * as values from "../../execution/commands/testing/random-values.ts";
import { shown } from "../../execution/commands/testing/rows.ts";
import { Opcode } from "../../execution/state-machine/index.ts";
import { type Job, type Parsed, parse, TestCluster } from "./testing/cluster.ts";
import { TestShard } from "./testing/shard.ts";

const RUNS = scaled(6);
/** These depend on the command's position in a log, or on the cache. */
const UNPREDICTABLE = /^(spop|srandmember|hrandfield|zrandmember|randomkey|object|memory)$/;
/** The keys a, b, c and d lie in different shards. */
const spread = (command: Command): Command => command.map((word) => word.replace(/^\{k\}/, ""));

const CALL_ALL = `
  local replies, at = {}, 1
  while at <= #ARGV do
    local count = tonumber(ARGV[at])
    local reply = redis.pcall(unpack(ARGV, at + 1, at + count))
    replies[#replies + 1] = reply or 0
    at = at + count + 1
  end
  return replies`;

type Step =
  | { readonly job: Job; readonly isDirect: boolean }
  | { readonly deliver: number }
  | { readonly restart: number }
  | { readonly move: string; readonly to: number }
  | "fail over";

function stepsOf(family: fc.Arbitrary<Command>): fc.Arbitrary<Step[]> {
  const command = family.filter(([name]) => !UNPREDICTABLE.test(name ?? "")).map(spread);
  const several = fc.array(command, { minLength: 1, maxLength: 4 });
  const script = several.map((all) => [
    "eval",
    CALL_ALL,
    "1",
    "a",
    ...all.flatMap((one) => [String(one.length), ...one]),
  ]);
  const job = fc.oneof(
    command,
    command,
    several.map((exec) => ({ exec })),
    script,
  );
  return sequenceOf<Step>(
    fc.oneof(
      { weight: 10, arbitrary: fc.record({ job, isDirect: fc.boolean() }) },
      { weight: 40, arbitrary: fc.record({ deliver: fc.nat(5) }) },
      { weight: 1, arbitrary: fc.record({ restart: fc.nat(4) }) },
      { weight: 1, arbitrary: fc.record({ move: fc.constantFrom("a", "b", "c", "d"), to: fc.nat(4) }) },
      { weight: 1, arbitrary: fc.constant("fail over" as const) },
    ),
    300,
  );
}

/** With different seeds, the members of collections come in another order. */
const sorted = (text: string): string =>
  text
    .split(/[ [\]{}]/)
    .sort()
    .join(" ");

function rangeAround(key: string): { from: number; to: number } {
  const at = slotOfKey(latin1Bytes(key));
  return { from: at - 3, to: at + 3 };
}

/** A node sends a SORT to the coordinator if its patterns have no hash tag, as all patterns here. */
const derivesKeys = ({ spec, args }: Parsed): boolean =>
  [...(spec.commandsIn?.(args) ?? [{ spec, args }])].some(
    (one) => (one.spec.derivedKeysIn?.(one.args).length ?? 0) > 0,
  );

function compare(steps: readonly Step[], hasOneSeed: boolean): void {
  const cluster = new TestCluster(5, (shard) => (hasOneSeed ? 1 : shard));
  const reference = new TestShard(groupId(1), () => groupId(1), cluster.clock, 1);
  const normal = hasOneSeed ? (text: string) => text : sorted;
  let open = 0;
  /** The order of the replies is a serial order. */
  const check = ({ spec, slot: at, args }: Parsed, reply: Reply): void => {
    expect(normal(shown(reply))).toBe(normal(shown(reference.apply(spec.opcode, at, args))));
    open -= 1;
  };
  const start = (job: Job, isDirect: boolean): void => {
    const parsed = parse(job);
    if (parsed === undefined) return;
    const { spec, slot: at, args } = parsed;
    const shard = cluster.shardOf(at);
    open += 1;
    if (
      isDirect &&
      !derivesKeys(parsed) &&
      keysOf(spec, args).every((key) => cluster.shardOf(slotOfKey(key)) === shard)
    ) {
      const reply = spec.flags.includes("write") ? shard.apply(spec.opcode, at, args) : shard.read(spec, at, args);
      if (reply !== undefined && !needsCoordinator(reply)) return check(parsed, reply);
    }
    cluster.submit(parsed, (reply) => check(parsed, reply));
  };
  for (const step of steps) {
    if (step === "fail over") cluster.failOver();
    else if ("job" in step) start(step.job, step.isDirect);
    else if ("move" in step) cluster.reshard([{ ...rangeAround(step.move), group: groupId(step.to + 1) }]);
    else if ("restart" in step) cluster.shards[step.restart]?.restart();
    else if (cluster.messages.length > 0) cluster.deliver(step.deliver % cluster.messages.length);
    cluster.work();
  }
  cluster.runUntilIdle();
  cluster.finishMoves();
  cluster.clock.nowMs += 1_000;
  cluster.runUntilIdle();
  expect(open).toBe(0);

  const count = (of: (shard: TestShard) => number): number => cluster.shards.reduce((sum, shard) => sum + of(shard), 0);
  for (const counter of ["keys", "expiringKeys", "hashesWithTtls"] as const) {
    expect(count(({ machine }) => machine.keyspace[counter])).toBe(reference.machine.keyspace[counter]);
  }
  // Garbage collection stops the replica if a page is unlinked twice.
  cluster.run("del a b c d");
  for (const shard of cluster.shards) {
    while (shard.machine.hasUnlinkedPages) shard.apply(Opcode.collectPages, slot(0), []);
    expect(shard.storedPages()).toBe(0);
  }
}

test.each<[string, fc.Arbitrary<Command>]>([
  ["strings", fc.oneof(strings, bitmaps, keys)],
  ["hashes", fc.oneof(values.hashes, values.hashesWithEnds)],
  ["lists", values.lists],
  ["sets", values.sets],
  ["sorted sets", fc.oneof(values.sortedSets, values.sortedSetsSince72, values.sets)],
  ["streams", anyOnStreams],
  ["SORT", sorting],
  ["HyperLogLogs and geospatial indexes", fc.oneof(hyperloglogs, geo)],
])(
  "five shards and a coordinator behave like one shard under conflicts, moves, restarts and failovers: %s",
  (_, family) => {
    fc.assert(fc.property(stepsOf(family), fc.boolean(), compare), { numRuns: RUNS });
  },
);
