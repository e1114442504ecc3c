import { expect, test } from "vitest";
import { type CauseKind, FaultRecord, KINDS, type Place } from "../evidence/index.ts";
import { judge } from "../excuses/index.ts";
import { addExplained } from "../testing/explained.ts";
import { excusesOf } from "./verdict.ts";

/** By default, a cause lasts from just before the wait. */
type Entry = readonly [kind: CauseKind, place: Place, fromMs?: number, untilMs?: number];

const WAIT = { group: 1, host: "a", sentMs: 15_000, fromMs: 20_000, untilMs: 25_000 };

const replica = (kind: CauseKind, host: string, group = 1): Entry => [kind, { host, group }];
const link = (kind: CauseKind, host: string, to: string, fromMs?: number): Entry => [
  kind,
  { host, to },
  fromMs ?? 19_000,
];
const LOCKED = replica("keys locked", "c");
const lockedUntil = (untilMs: number): Entry => ["keys locked", { host: "c", group: 1 }, 10_000, untilMs];
const OTHER_GROUP_DOWN: readonly Entry[] = [
  ["down", { host: "d" }],
  ["down", { host: "e" }],
];

function healthyRecord(): FaultRecord {
  const record = new FaultRecord();
  record.setVoters(0, [["c", "d", "e"]], 0);
  record.setVoters(1, [["a", "b", "c"]], 0);
  record.setVoters(2, [["c", "d", "e"]], 0);
  record.add("leading", { host: "c", group: 1 }, 0);
  record.add("leading", { host: "d", group: 2 }, 0);
  record.add("leading", { host: "d", group: 0 }, 0);
  return record;
}

test.each<[string, boolean, readonly Entry[]]>([
  ["nothing", false, []],
  ["the leader is down", false, [["down", { host: "c" }]]],
  ["the leader's disk hangs", false, [["disk hung", { host: "c" }]]],
  ["the leader's disk is full", false, [["disk full", { host: "c" }]]],
  ["the leader is isolated", false, [link("link cut", "c", "a"), link("link cut", "c", "b")]],
  ["the leader is slow with its own entries", true, [replica("leader overloaded", "c")]],
  ["another leader is slow with its own entries", false, [replica("leader overloaded", "d", 2)]],
  ["the client's node has led and lags", true, [replica("former leader lags", "a")]],
  ["another node has led and lags", false, [replica("former leader lags", "b")]],
  ["all links of the leader are lossy", true, [link("link lossy", "c", "a"), link("link lossy", "c", "b")]],
  ["the leader lags with old entries", false, [replica("lags in applying", "c")]],
  ["the leader is busy", true, [["leader busy", { group: 1 }]]],
  ["another leader is busy", false, [["leader busy", { group: 2 }]]],
  ["the client's node starts", true, [["starting", { host: "a" }, 19_000, 20_001]]],
  ["the client's node has started", false, [["starting", { host: "a" }, 19_000, 19_999]]],
  ["the client's node has not loaded the users", false, [["users not loaded", { host: "a" }]]],
  ["that node needs the meta group, which is down", true, [["users not loaded", { host: "a" }], ...OTHER_GROUP_DOWN]],
  [
    "that node's connection to the meta group's leader is dead",
    true,
    [["users not loaded", { host: "a" }], link("connection stalled", "a", "d")],
  ],
  ["that connection is dead, but the node has its users", false, [link("connection stalled", "a", "d")]],
  ["only another node needs the meta group", false, [["users not loaded", { host: "b" }], ...OTHER_GROUP_DOWN]],
  [
    "the meta group has failed after that node had loaded the users",
    false,
    [
      ["users not loaded", { host: "a" }, 19_000, 21_000],
      ["down", { host: "d" }, 22_000],
      ["down", { host: "e" }, 22_000],
    ],
  ],
  ["the quorum needs a snapshot", true, [["down", { host: "c" }], replica("needs a snapshot", "b")]],
  ["the quorum has a stopped replica", true, [["down", { host: "c" }], replica("replica stopped", "b")]],
  [
    "the only electable voter lags",
    true,
    [["down", { host: "c" }], replica("lags in applying", "b"), replica("outvoted by a laggard", "a")],
  ],
  ["one voter of the quorum lags", false, [["down", { host: "c" }], replica("lags in applying", "b")]],
  [
    "all voters of the quorum lag",
    true,
    [["down", { host: "c" }], replica("lags in applying", "a"), replica("lags in applying", "b")],
  ],
  ["the link to the leader is slow", true, [link("link slow", "c", "a", 0)]],
  ["the link to a follower is slow", false, [link("link slow", "b", "a")]],
  ["the link to the leader has just been cut", true, [link("link cut", "a", "c")]],
  ["the link to the leader was cut long ago", false, [link("link cut", "a", "c", 14_000)]],
  ["messages to the leader are lost", true, [link("message lost", "a", "c")]],
  ["messages between voters are lost", false, [link("message lost", "b", "c")]],
  ["keys are locked", false, [LOCKED]],
  ["another group has no quorum", false, OTHER_GROUP_DOWN],
  ["keys are locked, and another group has no quorum", true, [LOCKED, ...OTHER_GROUP_DOWN]],
  ["the write has met a lock", false, [lockedUntil(16_000)]],
  ["the write has met a lock, and another group has no quorum", true, [lockedUntil(16_000), ...OTHER_GROUP_DOWN]],
  ["a lock ended before the write, and another group has no quorum", false, [lockedUntil(14_000), ...OTHER_GROUP_DOWN]],
  ["keys are locked, and a link between leaders is slow", true, [LOCKED, link("link slow", "d", "c")]],
  [
    "keys are locked, and the batch reads from a slow engine",
    true,
    [LOCKED, replica("slow reads under locks", "d", 2)],
  ],
  ["only another group is locked, and reads from a slow engine", false, [replica("slow reads under locks", "d", 2)]],
  ["keys are locked, and messages are lost", true, [LOCKED, link("message lost", "d", "c")]],
  ["another group is locked and has no quorum", false, [replica("keys locked", "d", 2), ...OTHER_GROUP_DOWN]],
])("%s: excused is %s", (_, isExcused, entries) => {
  const record = healthyRecord();
  for (const [kind, place, fromMs = 19_000, untilMs] of entries) addExplained(record, kind, place, fromMs, untilMs);
  expect(excusesOf(record, WAIT).length > 0).toBe(isExcused);
});

test("a write waits behind batches that read from a slow engine for at most 15 s", () => {
  const record = healthyRecord();
  for (const [kind, place] of [LOCKED, replica("slow reads under locks", "d", 2)])
    addExplained(record, kind, place, 19_000);
  expect([10_000, 9_999].map((sinceMs) => excusesOf(record, { ...WAIT, sinceMs }).length > 0)).toEqual([true, false]);
});

const OWN_STATES = (Object.keys(KINDS) as CauseKind[]).filter((kind) =>
  ["symptom", "circumstance"].includes(KINDS[kind].origin),
);

test.each([...OWN_STATES.map((kind) => [[kind]]), [OWN_STATES]])("nothing injected, no excuse: %j", (kinds) => {
  const record = healthyRecord();
  const places = ["a", "b", "c", "d", "e"].flatMap((host) => [
    { host },
    ...[0, 1, 2].map((group) => ({ host, group })),
  ]);
  for (const kind of kinds) for (const place of places) record.add(kind, place, 19_000);
  expect(excusesOf(record, WAIT)).toEqual([]);
  for (const error of ["CLUSTERDOWN The shard has no leader", "INDETERMINATE unknown", "MISCONF The disk", "LOADING "])
    expect(judge({ ...WAIT, groups: [1], error }, record).isAllowed).toBe(false);
});
