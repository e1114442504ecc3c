import { readFileSync } from "node:fs";
import { brotliDecompressSync } from "node:zlib";
import { expect, test } from "vitest";
import { firstDifference, replay } from "./testing/replay.ts";
import type { ShardLimits } from "./types.ts";

/**
 * A shard's log as release 0.2.0 encoded it, with the hashes that `replay` gave in that release. It has random commands
 * of all families, scripts, transactions, sessions and internal operations, and the cases that level 3 answers
 * differently. The runs with small limits show that the same work is charged. This file must never be generated again:
 * level 2 must not change.
 */
const golden = JSON.parse(
  brotliDecompressSync(readFileSync(new URL("golden/level-2-log.json.br", import.meta.url))).toString(),
) as { entries: string[]; runs: { limits: ShardLimits; hashes: string[] }[] };
const entries = golden.entries.map((data) => new Uint8Array(Buffer.from(data, "latin1")));

test.each(golden.runs)("a log of release 0.2.0 gives the same replies and rows as it did there ($limits)", (run) => {
  const hashes = replay(entries, run.limits);
  expect(firstDifference(entries, hashes, run.hashes)).toBeUndefined();
  expect(hashes.length).toBeGreaterThan(1_000);
});
