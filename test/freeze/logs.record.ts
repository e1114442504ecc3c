import { existsSync, writeFileSync } from "node:fs";
import { brotliCompressSync } from "node:zlib";
import { test } from "vitest";
import {
  firstLevelOf,
  LEVEL_NEWEST,
  latin1,
  latin1Bytes,
  NEWEST_RULES,
  PAGING,
  type Rule,
  requestLimitsAt,
} from "../../packages/server/src/core/base/index.ts";
import { allCommands, commandsByOpcode } from "../../packages/server/src/core/execution/commands/index.ts";
import { commandKnownAt } from "../../packages/server/src/core/execution/scripting/known-commands.ts";
import { Opcode } from "../../packages/server/src/core/execution/state-machine/index.ts";
import { replay } from "../../packages/server/src/core/execution/state-machine/testing/replay.ts";
import type { ShardLimits } from "../../packages/server/src/core/execution/state-machine/types.ts";
import { chunkedJson, conflicts, scores } from "./level-5-workloads.ts";
import { fences } from "./level-6-workloads.ts";
import { loadedScripts, pagedScans, publishingScripts, wrappedCounters } from "./level-7-workloads.ts";
import { bufferedPages, indexDefinitions, numberedMessages } from "./level-8-workloads.ts";
import {
  boundedCommands,
  correctedResults,
  countedSubscribers,
  longStreamReads,
  scriptTimes,
} from "./level-9-workloads.ts";
import { ceiling, functionsAndPayloads, jsonPaths, operations, scripts } from "./picked-workloads.ts";
import { batches, randomCommands } from "./random-workloads.ts";
import { Recorder } from "./recorder.ts";

const EXECUTION = "packages/server/src/core/execution";
const FILE = `${EXECUTION}/state-machine/golden/level-${LEVEL_NEWEST}-log.json.br`;

/** With these limits, small commands use pages, run in steps and exceed their budget. */
const SMALL: ShardLimits = {
  command: { rowsMax: 24, valuesBytesMax: 12_000, workBytesMax: 30_000 },
  paging: { ...PAGING, editedRowBytesMax: 8, stepElements: 4 },
};

function record(name: string, workload: (recorder: Recorder) => void, shards = 1, variants: ShardLimits[] = [{}]) {
  const recorder = new Recorder(shards);
  workload(recorder);
  const logs = [...recorder.logs].filter(([group]) => shards > 1 || group === 1);
  return logs.map(([group, entries]) => ({
    name,
    group,
    shards,
    entries: entries.map((entry) => latin1(entry)),
    runs: variants.map((limits) => ({
      limits,
      hashes: replay(entries, limits, { group, shards, hashesCharges: true }),
    })),
  }));
}

function writeOpcodes(): void {
  const commands = [
    ...allCommands.flatMap((spec) => [spec, ...(spec.subcommands ?? [])]),
    ...commandsByOpcode.filter(({ family }) => family === "internal"),
  ]
    .filter(({ opcode }) => opcode > 0)
    .sort((left, right) => left.opcode - right.opcode)
    .map(({ opcode, name, level }) => `${opcode} ${name} ${level}\n`);
  writeFileSync(`${EXECUTION}/commands/golden/opcodes.txt`, commands.join(""));
  const internal = Object.entries(Opcode).map(([name, opcode]) => `0x${opcode.toString(16)} ${name}\n`);
  writeFileSync(`${EXECUTION}/state-machine/golden/opcodes.txt`, internal.sort().join(""));
}

function writeRules(): void {
  const lines = (Object.keys(NEWEST_RULES) as Rule[]).map((rule) => `${firstLevelOf(rule)} ${rule}\n`);
  writeFileSync("packages/server/src/core/base/golden/rules.txt", lines.sort().join(""));
}

test.skipIf(existsSync(FILE))(`records the opcodes, the rules and ${FILE}`, ({ task }) => {
  const logs = [
    ...record("the ceiling, a full disk and evictions", ceiling),
    ...record("large writes and log operations", operations),
    ...record("cross-shard batches and a move", batches, 2),
    ...record("functions and RDB payloads", functionsAndPayloads),
    ...record("scripts", scripts),
    ...record("JSON paths", jsonPaths),
    ...record("JSON documents in chunks", chunkedJson),
    ...record("conflicts", conflicts, 2),
    ...record("scores", scores),
    ...record("write fences", fences, 2),
    ...record("loaded scripts", loadedScripts, 1, [{}, { loadedScriptsMax: 4 }]),
    ...record("paged scans", pagedScans),
    ...record("scripts that publish", publishingScripts),
    ...record("counters that wrap around", wrappedCounters, 2),
    ...record("definitions of indexes", indexDefinitions, 2),
    ...record("numbered messages", numberedMessages, 2),
    ...record("scans of buffered pages", bufferedPages),
    ...record("the time in scripts", scriptTimes, 2),
    ...record("counts of subscribers", countedSubscribers, 2),
    ...record("long reads of streams", longStreamReads),
    ...record("corrected results", correctedResults),
    ...record("logged reads and bounded commands", boundedCommands),
    ...record("random commands", randomCommands, 1, [{}, SMALL]),
  ];
  const known = allCommands.filter(({ name }) => commandKnownAt(LEVEL_NEWEST, latin1Bytes(name)) !== undefined);
  const commands = known.map(({ name }) => name).sort();
  const limits = { requests: requestLimitsAt(LEVEL_NEWEST), paging: PAGING };
  if (task.result?.errors !== undefined) throw new Error("A workload has missed its case, so nothing was written.");
  writeOpcodes();
  writeRules();
  writeFileSync(FILE, brotliCompressSync(JSON.stringify({ logs, commands, limits })));
});
