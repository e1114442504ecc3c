import { describe, expect, test } from "vitest";
import { type CauseKind, FaultRecord, type Place } from "../evidence/index.ts";
import { addExplained } from "../testing/explained.ts";
import { judge, needsExcuse, outcomeOf } from "./excuse.ts";
import type { Circumstances, Incident } from "./incident.ts";
import { describeNeed, type Need } from "./needs.ts";
import { EXCUSES, type Row } from "./table.ts";

const [GROUP, OTHER_GROUP] = [1, 2];
const [SENT_MS, ANSWERED_MS] = [100_000, 101_000];
const IN_DOUBT = "INDETERMINATE The write may or may not have taken effect:";
const UNNUMBERED = `${IN_DOUBT} it cannot be repeated, because its session was refused with`;

type Example = Partial<Circumstances> & { readonly error?: string };

/** For each row, an error of the server that it matches, and the facts that it asks for. */
const EXAMPLES: Readonly<Record<string, Example>> = {
  outage: { error: "CLUSTERDOWN The shard has no leader (shard 1)" },
  "coordinator cut off from a shard": {
    error: "CLUSTERDOWN The request needs shard 2, which does not answer; it had no effect",
    groups: [GROUP, OTHER_GROUP],
  },
  "outage during a write": { error: "INDETERMINATE the outcome is not known" },
  "new leader during a session's write": { error: "INDETERMINATE the outcome is not known", command: "sherd.once" },
  "new leader during a session's refusal": {
    error: "CLUSTERDOWN The leader could not take the write",
    command: "sherd.once",
  },
  "users not loaded": { error: "EXECABORT Transaction discarded because of: LOADING the node had not loaded the ACL" },
  "cluster forming": { error: "LOADING The new cluster is still creating its coordinator" },
  "map outdated": { error: "CLUSTERDOWN Slots have moved, and this node has not learned their new shard in time" },
  "level not committed": { error: "ERR SHERD_LEVEL_NOT_YET: the newest level is not in force yet." },
  "wrong time": { error: "CLUSTERDOWN The shard's time is being set back, because the clocks were ahead." },
  "level being raised": { error: "CLUSTERDOWN The shard has not reported the coordinator's format level" },
  "slots are moving": { error: "TRYAGAIN Slots are moving between shards" },
  "escalated write overtaken": { error: "TRYAGAIN The command had to wait for the coordinator" },
  "memory for replies in use": { error: "TRYAGAIN the node's memory for large replies is held by other clients" },
  "full disk": { error: "MISCONF The disk of node a is nearly full" },
  ceiling: { error: "OOM command not allowed when used memory > 'maxmemory'." },
  "level not raised": { error: "EXECABORT Transaction discarded because of: SHERD_LEVEL_NOT_YET: b runs an older" },
  "command too large": { error: "ERR SHERD_TRANSACTION_TOO_COSTLY: This command" },
  "script too long": { error: "ERR the script was ended after 9 instructions, and nothing was done." },
  "script missing": { error: "NOSCRIPT No matching script. Please use EVAL." },
  "session lost or full": { error: "SESSIONUNKNOWN session 1 is not open here" },
  "session left behind by a move": { error: "SESSIONUNKNOWN session 1 is not open here", hasSessionMoved: true },
  "no room for the reply": { error: "SESSIONFULL the shard has no room to store this write's reply" },
  "reply abandoned": {
    error: "SESSIONACKED the command took effect; its reply was dropped while its session was idle",
  },
  "reply abandoned by a proxy": {
    error: `${IN_DOUBT} the node replies SESSIONACKED its reply was dropped while its session was idle`,
  },
  "reply not kept": { error: "SESSIONACKED the command took effect; its reply was too large to be kept" },
  "snapshot lost": { error: "SNAPSHOTLOST The replica does not have this snapshot" },
  "node cut off": { closesWhenCutOff: true },
  "subscriber may have missed messages": { isSubscribed: true },
  "search timed out": { error: "Timeout limit was reached: the search did not finish in 500 ms." },
  "reply too large": { error: "ERR the reply exceeds 1024 bytes; ask for less at once" },
  "index failed": { error: "ERR the index has failed on the leader of shard 1." },
  "cursor lost": { error: "Cursor not found, id: 7." },
  "pause limit reached": { error: "CLUSTERDOWN The proxy has waited 2 s", hasPauseEnded: true },
  "pause limit reached during a write": { error: `${IN_DOUBT} no node has answered in time`, hasPauseEnded: true },
  "pause limit reached, client closed": { hasPauseEnded: true },
  "subscriber's connection lost": { isSubscribed: true },
  "command cannot be repeated": { error: `${IN_DOUBT} its node was lost`, command: "config" },
  "read lost with its round": { error: "CLUSTERDOWN The reply was lost with those of the writes around it" },
  "write in doubt met a full disk": { error: `${IN_DOUBT} the node replies MISCONF The disk` },
  "write in doubt met the ceiling": { error: `${IN_DOUBT} the node replies OOM command` },
  "write in doubt met an old level": { error: `${IN_DOUBT} the node replies ERR SHERD_LEVEL_NOT_YET: b runs` },
  "write in doubt met moved keys": { error: `${IN_DOUBT} the node replies CROSSSLOT Keys` },
  "small session limits reached": { error: `${IN_DOUBT} the node replies SESSIONACKED the reply` },
  "no session left": { error: `${UNNUMBERED} SESSIONLIMIT the shard` },
  "slot has moved": { error: `${IN_DOUBT} the node replies SESSIONUNKNOWN session 1`, hasSessionMoved: true },
  "watch ended": {},
  "new leader during a watch": { wasAbsent: true },
  "outage during a watch": { wasAbsent: true },
  "node unreachable": {},
  "client gave up": {},
  "job repeated": {},
  "job's lock lost": {},
  "PUBLISH delayed": { publisher: "b" },
  "write flushed": {},
  "write without a session": {},
};

/** For each place of a need, one that meets it and one that does not. */
const PLACES: Readonly<Record<Need["at"], readonly [Place, Place?]>> = {
  quorum: [{ host: "b" }, { host: "c" }],
  shards: [{ host: "b" }, { host: "c" }],
  publisher: [
    { host: "b", to: "a" },
    { host: "b", to: "c" },
  ],
  group: [{ host: "c" }, { host: "x" }],
  node: [{ host: "a" }, { host: "b" }],
  leader: [{ host: "b" }, { host: "c" }],
  "irreplaceable leader": [{ host: "b" }, { host: "c" }],
  leaders: [
    { host: "b", to: "x" },
    { host: "b", to: "y" },
  ],
  proxy: [
    { host: "proxy", to: "a" },
    { host: "other proxy", to: "x" },
  ],
  forming: [{ host: "x" }, { host: "y" }],
  key: [{ key: "k" }, { key: "other" }],
  anywhere: [{}],
};

/** The client uses a, and b leads its group and the meta group. Another group has hosts of its own. */
function healthyRecord(): FaultRecord {
  const record = new FaultRecord();
  for (const group of [0, GROUP]) {
    record.setVoters(group, [["a", "b", "c"]], 0);
    record.add("leading", { host: "b", group }, 0);
  }
  record.setVoters(OTHER_GROUP, [["x", "y", "z"]], 0);
  record.add("leading", { host: "x", group: OTHER_GROUP }, 0);
  record.add("node in use", { host: "proxy", to: "a" }, 0);
  return record;
}

const REQUEST = { fromMs: SENT_MS, untilMs: ANSWERED_MS, groups: [GROUP], key: "k", slot: 7 };

function incidentOf({ matches, clientOf }: Row, { error = "", ...facts }: Example): Incident {
  const client = clientOf === "proxy" ? { proxy: "proxy" } : { host: "a" };
  return { ...REQUEST, ...client, ...facts, ...(matches instanceof RegExp ? { error } : { anomaly: matches }) };
}

test("every row has an example, and every example a row", () => {
  expect(Object.keys(EXAMPLES).toSorted()).toEqual(Object.keys(EXCUSES).toSorted());
});

describe.each(Object.entries(EXCUSES))("%s", (name, row) => {
  const example = EXAMPLES[name] ?? {};
  const incident = incidentOf(row, example);
  const causes = row.needs.flatMap((need) =>
    (need.kinds === "failure" ? (["paused"] as const) : need.kinds).map((kind) => ({ need, kind, at: need.at })),
  );
  const recordWith = (...cause: Parameters<FaultRecord["add"]>): FaultRecord => {
    const record = healthyRecord();
    if (cause[0] === "disk full" || cause[0] === "reports a full disk")
      for (const host of ["a", "c"]) addExplained(record, "lags in applying", { host, group: GROUP }, 0);
    if (name === "cluster forming") record.add("cluster forming", { host: "a" }, 0);
    addExplained(record, ...cause);
    return record;
  };

  test("is refused without evidence, and the verdict names what is missing", () => {
    const verdict = judge(incident, healthyRecord());
    for (const need of row.needs)
      expect(verdict).toEqual({ isAllowed: false, detail: expect.stringContaining(describeNeed(need)) as unknown });
  });

  test.each(causes)("needs $kind at the $at, and at no other time or place", ({ need, kind }) => {
    const [place, elsewhere] = PLACES[need.at];
    const earliestMs = Math.max(0, SENT_MS - need.withinMs);
    for (const atMs of [earliestMs, ANSWERED_MS]) {
      const verdict = judge(incident, recordWith(kind, place, atMs, atMs));
      expect(verdict).toMatchObject({ isAllowed: true, outcome: row.outcome, evidence: { kind, place } });
    }
    const others = [recordWith(kind, place, ANSWERED_MS + 1)];
    if (earliestMs > 0) others.push(recordWith(kind, place, 0, earliestMs - 1));
    if (elsewhere !== undefined) others.push(recordWith(kind, elsewhere, 0));
    for (const record of others) expect(judge(incident, record)).toMatchObject({ isAllowed: false });
  });

  test("applies only to its own kind of client and request", () => {
    const [{ need, kind }] = causes as [(typeof causes)[number]];
    const record = recordWith(kind, PLACES[need.at][0], 0);
    const others: Incident[] = [];
    if (row.when !== undefined) others.push(incidentOf(row, { error: example.error ?? "" }));
    if (row.clientOf !== undefined) others.push({ ...incident, proxy: row.clientOf === "node" ? "proxy" : undefined });
    for (const other of others) expect(judge(other, record)).not.toMatchObject({ excuse: name });
    if (example.error === undefined) return;
    expect(outcomeOf(example.error, [row.exposure])).toBe(row.outcome);
    expect(outcomeOf(example.error, [])).toBeUndefined();
  });
});

describe("an outage", () => {
  const isAllowedAfter = (record: FaultRecord, ...places: Place[]): boolean => {
    for (const place of places) record.add(place.to === undefined ? "down" : "link cut", place, SENT_MS, SENT_MS);
    return judge({ ...REQUEST, host: "a", error: "CLUSTERDOWN no leader" }, record).isAllowed;
  };

  test.each([
    ["the client's node fails", true, [{ host: "a" }]],
    ["the leader's replica fails", true, [{ host: "b", group: GROUP }]],
    ["the client's node cannot reach the leader", true, [{ host: "b", to: "a" }]],
    ["both followers fail", true, [{ host: "a", group: GROUP }, { host: "c" }]],
    ["the leader has lost only its link to the other follower", false, [{ host: "b", to: "c" }]],
    ["the leader's replica of another group fails", false, [{ host: "b", group: 0 }]],
  ])("where %s is allowed: %s", (_, isAllowed, places) => {
    expect(isAllowedAfter(healthyRecord(), ...places)).toBe(isAllowed);
  });

  test("is not explained by the failure of a former leader", () => {
    const record = healthyRecord();
    record.add("leading", { host: "c", group: GROUP }, 0, SENT_MS - 1);
    expect(isAllowedAfter(record, { host: "c" })).toBe(false);
  });

  test("is explained by the failure of any voter if the record knows no leader", () => {
    const record = new FaultRecord();
    record.setVoters(GROUP, [["a", "b", "c"]], 0);
    expect(isAllowedAfter(record, { host: "x" })).toBe(false);
    expect(isAllowedAfter(record, { host: "c" })).toBe(true);
  });
});

test.each<[string, boolean, [CauseKind, Place, agoMs?: number][]]>([
  ["both followers are healthy", false, []],
  ["one follower is healthy", false, [["disk full", { host: "a" }]]],
  [
    "all disks are full",
    true,
    [
      ["disk full", { host: "a" }],
      ["disk full", { host: "c" }],
    ],
  ],
  [
    "the follower with space is down",
    true,
    [
      ["disk full", { host: "a" }],
      ["down", { host: "c" }],
    ],
  ],
  [
    "it was down long ago",
    false,
    [
      ["disk full", { host: "a" }],
      ["down", { host: "c" }, 15_000],
    ],
  ],
  [
    "its disk was slow then",
    true,
    [
      ["disk full", { host: "a" }],
      ["disk slow", { host: "c" }, 15_000],
    ],
  ],
  ["the leader reaches one follower", false, [["link cut", { host: "b", to: "a" }]]],
  ["the leader is too slow to hand over", true, [["disk slow", { host: "b" }]]],
])("MISCONF from a leader with a full disk, if %s, is allowed: %s", (_, isAllowed, causes) => {
  const record = healthyRecord();
  record.add("disk full", { host: "b" }, 0);
  for (const [kind, place, agoMs = 0] of causes) record.add(kind, place, SENT_MS - agoMs, SENT_MS - agoMs);
  expect(judge({ ...REQUEST, host: "a", error: "MISCONF The disk" }, record).isAllowed).toBe(isAllowed);
});

describe("a node that closes a connection because it is cut off", () => {
  const close = { ...REQUEST, host: "a", anomaly: "disconnect", closesWhenCutOff: true } as const;

  test("needs a failure for every shard", () => {
    const record = healthyRecord();
    const isAllowed = (): boolean => judge({ ...close, shards: [GROUP, OTHER_GROUP] }, record).isAllowed;
    record.add("down", { host: "b" }, SENT_MS);
    expect(isAllowed()).toBe(false);
    record.add("link cut", { host: "x", to: "a" }, SENT_MS);
    expect(isAllowed()).toBe(true);
  });

  test.each([
    [1_000, true],
    [2_000, false],
  ])("%i ms after a failed leader was replaced is allowed: %s", (afterMs, isAllowed) => {
    const record = healthyRecord();
    record.add("down", { host: "b" }, SENT_MS - 4_000);
    record.end("leading", { host: "b", group: GROUP }, SENT_MS - 4_000);
    record.add("leading", { host: "c", group: GROUP }, SENT_MS - afterMs);
    expect(judge(close, record).isAllowed).toBe(isAllowed);
  });
});

test("a link between two successive leaders of one group does not cut the coordinator off", () => {
  const record = healthyRecord();
  record.add("leading", { host: "c", group: GROUP }, 0, SENT_MS - 1);
  record.add("link cut", { host: "b", to: "c" }, 0);
  const example = EXAMPLES["coordinator cut off from a shard"];
  expect(judge({ ...REQUEST, host: "a", error: "", ...example }, record).isAllowed).toBe(false);
});

test("a handover ends only the watches of its slots", () => {
  const record = healthyRecord();
  record.add("slots handed over", { slots: { from: 5, to: 7 } }, SENT_MS, SENT_MS);
  const allowed = [4, 5, 7, 8].map((slot) => judge({ ...REQUEST, slot, anomaly: "aborted EXEC" }, record).isAllowed);
  expect(allowed).toEqual([false, true, true, false]);
});

test("the outage of a shard excuses LOADING only until the client's node knows a coordinator", () => {
  const record = healthyRecord();
  record.add("cluster forming", { host: "a" }, 0, 1_000);
  record.add("down", { host: "x" }, 0);
  const incident = { ...REQUEST, host: "a", error: "LOADING the node has not loaded the ACL users" };
  expect(judge({ ...incident, fromMs: 500, untilMs: 900 }, record).isAllowed).toBe(true);
  expect(judge(incident, record).isAllowed).toBe(false);
});

test("an unfinished upgrade does not excuse a shard that fails to commit its level", () => {
  const record = healthyRecord();
  record.add("level not raised", { host: "b" }, 0);
  const error = EXAMPLES["level not committed"]?.error as string;
  expect(judge({ ...REQUEST, host: "a", error }, record).isAllowed).toBe(false);
});

test("an error that is not in the table is never allowed", () => {
  const record = healthyRecord();
  record.add("down", { host: "a" }, 0);
  expect(needsExcuse("WRONGTYPE Operation against a key")).toBe(false);
  expect(judge({ ...REQUEST, host: "a", error: "WRONGTYPE Operation against a key" }, record).isAllowed).toBe(false);
});
