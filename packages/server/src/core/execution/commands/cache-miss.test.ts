/**
 * Every handler looks up all its rows before it writes any, and aborts if a lookup fails. The runner discards what a
 * handler does after a cache miss, but it cannot undo an earlier write, and a lookup also fails at a limit.
 */

import fc from "fast-check";
import { expect, test } from "vitest";
import { latin1, latin1Bytes, type Slot } from "../../base/index.ts";
import { scaled } from "../../base/testing/scale.ts";
import type { Row } from "../../storage/store/index.ts";
import {
  ABORTED,
  allCommands,
  type CommandSpec,
  commandByName,
  keysOf,
  shardCommandOf,
  validateCommand,
} from "./index.ts";
import { MapPages } from "./testing/map-pages.ts";
import * as basic from "./testing/random-commands.ts";
import { bloomFilters } from "./testing/random-filters.ts";
import { json } from "./testing/random-json.ts";
import { optionsOfRedis8, optionsOfValkey } from "./testing/random-options.ts";
import { anyOnStreams, deletingWithPolicies, groupsOfConsumers } from "./testing/random-streams.ts";
import { geo, hyperloglogs, sorting } from "./testing/random-types.ts";
import * as values from "./testing/random-values.ts";
import { Rows } from "./testing/rows.ts";

/** Simulates a cache that lacks one of the rows or pages that a run looks up. */
class Cache {
  hasMissed = false;
  readonly #lookedUp: string[] = [];
  readonly #missingAt: number;

  /** `missingAt` counts the distinct rows and pages in the order of their first lookup. */
  constructor(missingAt: number) {
    this.#missingAt = missingAt;
  }

  lacks(name: string): boolean {
    if (this.#lookedUp.length <= this.#missingAt && !this.#lookedUp.includes(name)) this.#lookedUp.push(name);
    const isMissing = this.#lookedUp[this.#missingAt] === name;
    this.hasMissed ||= isMissing;
    return isMissing;
  }
}

class ColdPages extends MapPages {
  cache = new Cache(-1);

  override page(slot: Slot, valueId: number, page: number): Uint8Array | undefined {
    return this.cache.lacks(`page ${valueId} ${page}`) ? undefined : super.page(slot, valueId, page);
  }

  /** Garbage collection is not part of a command, so it must not cause a cache miss. */
  override unlink(): void {}
}

class ColdRows extends Rows {
  override readonly pages = new ColdPages();

  override metadata(slot: Slot, key: Uint8Array): Row | null | undefined {
    return this.pages.cache.lacks(`row ${slot} ${latin1(key)}`) ? undefined : super.metadata(slot, key);
  }

  /** Unlike the lookups, this method records no cache miss. */
  override lengthOf(slot: Slot, key: Uint8Array): number {
    return super.metadata(slot, key)?.payload.length ?? 0;
  }
}

/** Only the first rows and pages of a command are made to miss, so that the test stays quick. */
const MISSES_MAX = 6;
/** The number of calls of each command that are checked. */
const CALLS = 6;
/** For each command with several keys, this many calls are repeated with other values in their keys. */
const VARIED_CALLS = 3;

/** Runs a command once for each possible cache miss, and then completes it. Returns whether it looked anything up. */
function runWithMisses(rows: ColdRows, command: basic.Command): boolean {
  const [name = "", ...args] = command;
  const stored = (): unknown[] => [...rows.rows.values(), ...rows.pages.pages.values()];
  const before = stored();
  for (let missingAt = 0; ; missingAt += 1) {
    const cache = new Cache(missingAt < MISSES_MAX ? missingAt : -1);
    rows.pages.cache = cache;
    const reply = rows.run(name, ...args);
    if (!cache.hasMissed) return missingAt > 0;
    const after = stored();
    const hasWritten = after.length !== before.length || after.some((one, at) => one !== before[at]);
    if (reply !== ABORTED || hasWritten)
      expect.fail(`${command.join(" ")} ${hasWritten ? "writes" : "replies"} after a miss of lookup ${missingAt}`);
  }
}

/** Makes the command fail or finish early at this key: the key is absent, or has one of two types. */
function runWithOtherValues(rows: ColdRows, command: basic.Command, key: string): void {
  for (const write of ["", "set", "rpush"]) {
    const copy = new ColdRows();
    for (const [name, row] of rows.rows) copy.rows.set(name, row);
    for (const [name, page] of rows.pages.pages) copy.pages.pages.set(name, page);
    copy.pages.allocateValueId = () => rows.pages.allocateValueId();
    copy.run("del", key);
    if (write !== "") copy.run(write, key, "x");
    runWithMisses(copy, command);
  }
}

const GENERATORS = [
  basic.strings,
  basic.counters,
  basic.fractions,
  basic.keys,
  basic.bitmaps,
  basic.bitfields,
  bloomFilters,
  optionsOfValkey,
  optionsOfRedis8,
  anyOnStreams,
  geo,
  hyperloglogs,
  json,
  sorting,
  values.lists,
  values.sets,
  values.sortedSets,
  values.sortedNames,
  values.sortedSetsSince72,
  values.hashes,
  values.hashesWithEnds,
];

/** Commands that the generators produce rarely or never. */
const OTHER_COMMANDS = [
  "hset k f v",
  ...["hexpire", "hpexpire"].map((name) => `${name} k 1000 fields 1 f`),
  ...["httl", "hpttl"].map((name) => `${name} k fields 1 f`),
  ...["ttl", "pttl", "pexpiretime", "dump", "memory usage"].map((name) => `${name} k`),
  ...["encoding", "freq", "idletime", "refcount"].map((name) => `object ${name} k`),
  ...["restore", "restore-asking"].map((name) => `${name} k 0 x`),
  "sherd.dump k any",
  "sherd.mdump k {k}a",
  `sherd.mrestore replace {k}c ${"\0".repeat(10)} {k}d ${"\0".repeat(10)}`,
  "move k 1",
  "psetex {k}a 1000 v",
  "lcs {k}a {k}b",
  "zinter 2 {k}a {k}b",
  ...["blpop", "brpop", "bzpopmax"].map((name) => `${name} {k}a {k}b 0`),
  "blmpop 0 2 {k}a {k}b left",
  "bzmpop 0 2 {k}a {k}b min",
  "xread streams {k}a {k}b 0 0",
  "xreadgroup group g c streams {k}a {k}b > >",
  "eval redis.pcall('get',KEYS[1])redis.pcall('set',KEYS[2],1) 2 {k}a {k}b",
].map((line) => line.split(" "));

test("every command aborts without effect after a cache miss", () => {
  // The seed 1 is known to produce every command. It adds those that SHERD_PROPERTY_SEED leaves out.
  const seeds = new Set([fc.readConfigureGlobal().seed ?? 1, 1]);
  const sequences = [...seeds].flatMap((seed) => [
    ...GENERATORS.map((one) => fc.sample(one, { seed, numRuns: scaled(150) })),
    ...[groupsOfConsumers, deletingWithPolicies].flatMap((one) => fc.sample(one, { seed, numRuns: scaled(4) })),
  ]);
  const calls = new Map<CommandSpec, number>();
  const variedCalls = new Map<CommandSpec, number>();
  for (const commands of [...sequences, OTHER_COMMANDS]) {
    const rows = new ColdRows();
    for (const command of commands) {
      const [name, ...args] = command.map(latin1Bytes);
      const spec = shardCommandOf(commandByName(name as Uint8Array) as CommandSpec, args);
      if (typeof validateCommand(spec, args) !== "number") continue;
      const keys = new Set(keysOf(spec, args).map(latin1));
      const varied = variedCalls.get(spec) ?? 0;
      if (keys.size > 1 && varied < scaled(VARIED_CALLS)) {
        variedCalls.set(spec, varied + 1);
        for (const key of keys) runWithOtherValues(rows, command, key);
      }
      const checked = calls.get(spec) ?? 0;
      if (checked < scaled(CALLS) && runWithMisses(rows, command)) calls.set(spec, checked + 1);
    }
  }
  // All commands that run a script share their code with EVAL.
  const untested = allCommands
    .flatMap((spec) => [spec, ...(spec.subcommands ?? [])])
    .filter((spec) => spec.run !== undefined && spec.family !== "scripting" && !calls.has(spec));
  expect(
    untested.map(({ name }) => name),
    "Add these to a generator or to OTHER_COMMANDS.",
  ).toEqual([]);
});

const NUMBERS = Array.from({ length: 400 }, (_, at) => `${at}`);

test.each([
  ["sinter {k}a {k}b", "sadd"],
  ["zinter 2 {k}a {k}b", "zadd"],
  ["zunionstore {k}c 2 {k}a {k}b", "zadd"],
])("%s aborts after a cache miss, although a later key has the wrong type", (line, add) => {
  const rows = new ColdRows();
  rows.run(add, "{k}a", ...NUMBERS);
  rows.run("set", "{k}b", "x");
  expect(runWithMisses(rows, line.split(" "))).toBe(true);
});
