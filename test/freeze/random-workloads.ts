import fc from "fast-check";
import { expect } from "vitest";
import { groupId, latin1, latin1Bytes, slot } from "../../packages/server/src/core/base/index.ts";
import { suspensionSteps } from "../../packages/server/src/core/execution/commands/families/keys/expiry-suspension.ts";
import { loggedReadOf } from "../../packages/server/src/core/execution/commands/index.ts";
import type { Command } from "../../packages/server/src/core/execution/commands/testing/random-commands.ts";
import * as plain from "../../packages/server/src/core/execution/commands/testing/random-commands.ts";
import { bloomFilters } from "../../packages/server/src/core/execution/commands/testing/random-filters.ts";
import { json } from "../../packages/server/src/core/execution/commands/testing/random-json.ts";
import * as options from "../../packages/server/src/core/execution/commands/testing/random-options.ts";
import * as ordered from "../../packages/server/src/core/execution/commands/testing/random-ordered.ts";
import * as streams from "../../packages/server/src/core/execution/commands/testing/random-streams.ts";
import * as types from "../../packages/server/src/core/execution/commands/testing/random-types.ts";
import * as values from "../../packages/server/src/core/execution/commands/testing/random-values.ts";
import { Opcode } from "../../packages/server/src/core/execution/state-machine/index.ts";
import { parse } from "../../packages/server/src/core/replication/coordinator/testing/cluster.ts";
import { evict } from "./picked-workloads.ts";
import { inScript, type Recorder } from "./recorder.ts";

const FAMILIES: readonly fc.Arbitrary<Command>[] = [
  json,
  json,
  json,
  bloomFilters,
  plain.strings,
  plain.counters,
  plain.fractions,
  plain.keys,
  plain.bitmaps,
  plain.bitfields,
  values.others,
  values.lists,
  values.sets,
  values.sortedSets,
  values.sortedNames,
  values.sortedSetsSince72,
  values.hashes,
  values.hashesWithEnds,
  ordered.smallHashes,
  ordered.integerSets,
  options.optionsOfValkey,
  options.optionsOfRedis8,
  options.aggregatingCounts,
  types.hyperloglogs,
  types.geo,
  types.sorting,
];
const STREAMS = [streams.streams, streams.groupsOfConsumers, streams.deletingWithPolicies, streams.readingWithClaim];

/** Each sequence stays within one family, because mixed commands would mostly fail with WRONGTYPE. */
const sequences = (length: number): (readonly Command[])[] => [
  ...FAMILIES.map((family, seed) => fc.sample(family, { seed, numRuns: length, unbiased: true })),
  ...STREAMS.flatMap((family, seed) => fc.sample(family, { seed, numRuns: Math.ceil(length / 40), unbiased: true })),
];

/** Commands of all types: alone, in transactions, in scripts and as logged reads. */
export function randomCommands(recorder: Recorder): void {
  for (const commands of sequences(130)) {
    for (const [at, command] of commands.entries()) {
      const parsed = parse(command);
      const read = parsed === undefined ? undefined : loggedReadOf(parsed.spec);
      if (parsed !== undefined && read !== undefined) recorder.operation(read.opcode, parsed.args, parsed.slot);
      if (at % 7 === 5) recorder.log(inScript(command), { isOverCeiling: at % 2 === 0 });
      else recorder.log(at % 7 === 6 && isLogged(command) ? { exec: [command, command] } : command);
    }
    for (const key of plain.KEYS) {
      for (const name of ["memory usage", "object encoding", "sherd.mdump"]) recorder.log(`${name} ${key}`);
      const dump = recorder.log(`dump ${key}`);
      if (dump.type === "bulk") recorder.log(["restore", "restored", "0", latin1(dump.bytes), "replace"]);
      recorder.log(`copy ${key} copied db 1 replace`);
      evict(recorder, key);
    }
    recorder.operation(Opcode.collectPages, []);
  }
}

const isLogged = (command: Command): boolean => (parse(command)?.spec.opcode ?? 0) > 0;

/** Cross-shard batches of all types, suspended expiry and a move of slots. The keys `a` and `b` are in two shards. */
export function batches(recorder: Recorder): void {
  const { cluster } = recorder;
  for (const commands of sequences(12)) {
    cluster.run("del a b c");
    for (const [at, command] of commands.slice(0, 12).filter(isLogged).entries()) {
      const spread = command.map((word) => word.replace("{k}", ""));
      cluster.submit(parse({ exec: [spread, ["incr", "{a}count"], ["incr", "{b}count"]] })!, () => undefined);
      // The requests that arrive during a batch form the next one, which overlaps it.
      if (at % 4 === 3) cluster.runUntilIdle();
      else cluster.work();
    }
    cluster.runUntilIdle();
  }
  for (const spec of Object.values(suspensionSteps)) {
    cluster.submit({ spec, slot: slot(0), args: [latin1Bytes("2")] }, ({ type }) =>
      expect.soft(type).not.toBe("error"),
    );
    cluster.runUntilIdle();
    recorder.log("set b brief px 1", { database: 2 });
    cluster.clock.nowMs += 10;
    recorder.expect("get b", spec === suspensionSteps.suspend ? "brief" : "nil", { database: 2 });
  }
  expect.soft(cluster.run('json.mset {a}json $ [1] {b}json $ {"a":2}')).toBe("OK");
  recorder.expect("bf.insert {a}bloom capacity 50000 items x", "true");
  expect.soft(cluster.run("copy {a}bloom {b}bloom")).toBe("1");
  cluster.reshard([{ from: 0, to: 4_000, group: groupId(2) }]);
  cluster.finishMoves();
  recorder.expect("bf.add {b}bloom x", "false");
  recorder.expect("json.numincrby {b}json $.a 1", "3");
  for (const line of ["swapdb 0 3", "flushdb"]) expect.soft(cluster.run(inScript(line.split(" ")))).toBe("OK");
}
