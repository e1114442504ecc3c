import { readFileSync } from "node:fs";
import { brotliDecompressSync } from "node:zlib";
import { describe, expect, test } from "vitest";
import {
  ELEMENT_BYTES_MAX,
  isFrozenLevel,
  LEVEL_3,
  LEVELS,
  latin1Bytes,
  PAGING,
  REPLY_BYTES_MAX,
  REPLY_OBJECTS_MAX,
  requestLimitsAt,
} from "../../base/index.ts";
import { FILTER_BYTES_MAX, SUB_FILTERS_MAX } from "../../bloom/filter.ts";
import { JSON_BYTES_MAX, JSON_DEPTH_MAX } from "../../json/limits.ts";
import { MATCHES_MAX } from "../../json/path/select.ts";
import { LARGE_REPLY_LIMITS } from "../admission/reply-memory.ts";
import { ORDERED_FIELDS_MAX } from "../commands/families/hashes/hash-order.ts";
import { INTEGER_SET_MEMBERS_MAX } from "../commands/families/sets/set-order.ts";
import { allCommands, LOGGED_READ_REPLY_BYTES_MAX, LOGGED_READ_WORK_BYTES_MAX } from "../commands/index.ts";
import { commandKnownAt } from "../scripting/known-commands.ts";
import { LUA_OF_LEVEL_3 } from "../scripting/limits.ts";
import { COMMAND_LIMITS } from "./limits/command-limits.ts";
import { CLIENT_SESSION_LIMITS } from "./sessions/client-sessions.ts";
import { SESSION_LIMITS } from "./sessions/node-sessions.ts";
import { firstDifference, replay } from "./testing/replay.ts";
import type { ShardLimits } from "./types.ts";

interface Log {
  readonly name: string;
  readonly group: number;
  readonly shards: number;
  readonly entries: string[];
  readonly runs: { limits: ShardLimits; hashes: string[] }[];
}

/**
 * Logs that a release and its coordinator wrote, with the hashes that `replay` gave in that release (`npm run freeze`).
 * The hashes include each command's exact charges, because a higher charge could make an acknowledged write fail when it
 * is replayed. If a test fails, the change needs a named rule: a released level must not change.
 */
describe.each(LEVELS.filter((level) => level >= LEVEL_3 && isFrozenLevel(level)))("level %i", (level) => {
  const golden = JSON.parse(
    brotliDecompressSync(readFileSync(new URL(`golden/level-${level}-log.json.br`, import.meta.url))).toString(),
  ) as { logs: Log[]; commands: string[]; limits: object };
  const runs = golden.logs.flatMap((log) => log.runs.map((run) => ({ ...log, ...run })));

  test.each(runs)("a log gives the same replies, charges and rows: $name (shard $group, $limits)", (run) => {
    const entries = run.entries.map(latin1Bytes);
    // Release 0.3.0 had no steps. Their size must not affect level 3, so its runs with small pages get small steps.
    const { paging } = run.limits;
    const limits =
      paging === undefined ? run.limits : { ...run.limits, paging: Object.assign({ stepElements: 1 }, paging) };
    const hashes = replay(entries, limits, { group: run.group, shards: run.shards, hashesCharges: true });
    expect(firstDifference(entries, hashes, run.hashes)).toBeUndefined();
  });

  test("the limits and rules are those of the release", () => {
    // The release also had rules that only gated a running cluster. rules.test.ts has the list of those that stay.
    const { requests } = golden.limits as { requests: { rules?: object } };
    const kept = Object.entries(requests.rules ?? {}).filter(([rule]) => rule in requestLimitsAt(level).rules);
    // Release 0.3.0 had no table of rules.
    expect(kept.length > 50).toBe(level > 3);
    expect({
      command: COMMAND_LIMITS,
      paging: PAGING,
      requests: requestLimitsAt(level),
      sessions: SESSION_LIMITS,
      clientSessions: CLIENT_SESSION_LIMITS,
      lua: LUA_OF_LEVEL_3,
      replies: LARGE_REPLY_LIMITS,
      sizes: { element: ELEMENT_BYTES_MAX, reply: REPLY_BYTES_MAX, replyObjects: REPLY_OBJECTS_MAX },
    }).toMatchObject({ ...golden.limits, requests: { ...requests, rules: Object.fromEntries(kept) } });
  });

  test("a script knows only the commands of the release", () => {
    const known = allCommands.filter(({ name }) => commandKnownAt(level, latin1Bytes(name)) !== undefined);
    expect(known.map(({ name }) => name).sort()).toEqual(golden.commands);
  });
});

test("the limits that level 4 has added are those of release 0.4.0", () => {
  expect([JSON_BYTES_MAX, JSON_DEPTH_MAX, MATCHES_MAX]).toEqual([2 ** 26, 128, 1_000_000]);
  expect([FILTER_BYTES_MAX, SUB_FILTERS_MAX]).toEqual([2 ** 29 - 2 ** 16, 1_024]);
  expect([ORDERED_FIELDS_MAX, INTEGER_SET_MEMBERS_MAX]).toEqual([512, 512]);
  expect([LOGGED_READ_REPLY_BYTES_MAX, LOGGED_READ_WORK_BYTES_MAX]).toEqual([2 ** 16, 2 ** 20]);
});
