import { keySlot } from "@sherd/client/protocol";
import { expect, test } from "vitest";
import {
  ALL_SLOTS,
  groupId,
  type Level,
  REQUEST_LIMITS,
  requestLimitsAt,
  type Slot,
  utf8Bytes,
} from "../../base/index.ts";
import { bulk, errorReply, NIL, OK, type Reply } from "../../execution/commands/index.ts";
import {
  CLEAR_KEYS,
  decodeLastSlot,
  EMPTY_VIEW_REPLY,
  encodeKeyScanReply,
  encodeSlotStats,
  KEY_SCAN,
  RANDOM_KEY,
  SLOT_STATS,
  VIEW_REPLIES_CODEC,
  VIEW_REPLY_CODEC,
  VIEW_REQUEST_CODEC,
} from "../../execution/state-machine/index.ts";
import type { Request } from "../../node/index.ts";
import type { Shown } from "../connection/testing/fake-client.ts";
import { world } from "../connection/testing/world.ts";
import { SCAN_READS_MAX } from "./scan.ts";

const NO_LEADER = errorReply("CLUSTERDOWN", "The shard has no leader");
const LOST = errorReply("INDETERMINATE", "the outcome is not known");
const two = { shards: 2, nodes: [{ clusterPort: 7379 }, { clusterPort: 7380 }] };
/** "foo" is in slot 12182 (the second shard's), "bar" in slot 5061. */
const filled = (redirect = false) => {
  const { node, client: plain, another } = world(two);
  for (const key of ["foo", "bar", "{bar}2"]) plain.ask("SET", key, "v");
  return { node, client: another(redirect) };
};

test("the forwarding port covers the whole cluster's keys, and the cluster port those that this node leads", () => {
  const plain = filled().client;
  expect(plain.ask("DBSIZE")).toBe(3);
  expect(plain.ask("SCAN", "0")).toEqual(["0", ["bar", "{bar}2", "foo"]]);
  expect(plain.ask("KEYS", "*")).toEqual(["bar", "{bar}2", "foo"]);
  const cluster = filled(true).client;
  expect(cluster.ask("DBSIZE")).toBe(2);
  expect(cluster.ask("SCAN", "0")).toEqual(["0", ["bar", "{bar}2"]]);
  expect(cluster.ask("FLUSHALL")).toBe("OK");
  expect(cluster.ask("DBSIZE")).toBe(0);
  // This holds for any slot.
  expect(cluster.ask("CLUSTER", "COUNTKEYSINSLOT", "12182")).toBe(1);
  expect(cluster.ask("CLUSTER", "GETKEYSINSLOT", "12182", "5")).toEqual(["foo"]);
});

test("SCAN with TYPE gives the keys that hold such a value", () => {
  const { client } = filled();
  expect([client.ask("HSET", "a hash", "field", "1"), client.ask("RPUSH", "a list", "1")]).toEqual([1, 1]);
  expect(client.ask("SCAN", "0", "TYPE", "hash")).toEqual(["0", ["a hash"]]);
  expect(client.ask("SCAN", "0", "TYPE", "STRING")).toEqual(["0", ["bar", "{bar}2", "foo"]]);
  expect(client.ask("SCAN", "0", "TYPE", "stream")).toEqual(["0", []]);
});

test("a cursor encodes the slot and the leader's position in it, and survives conversion to a double", () => {
  const { node, client } = filled();
  const asked: Request[] = [];
  node.reply = (request) => {
    asked.push(request);
    return undefined;
  };
  const [cursor, keys] = client.ask("SCAN", "0", "COUNT", "1") as [string, Shown[]];
  expect(keys).toHaveLength(1);
  expect(Number.isSafeInteger(Number(cursor))).toBe(true);
  expect(client.ask("SCAN", cursor, "COUNT", "9")).toEqual(["0", ["{bar}2", "foo"]]);
  expect(asked.map(({ redirect, slot }) => [redirect, slot])).toEqual([
    [false, 0],
    [false, 0],
    [false, 8192],
  ]);
  // A cursor that was never issued starts at the beginning of its slot.
  expect(client.ask("SCAN", "18446744073709551615")).toEqual(["0", []]);
  expect(client.ask("SCAN", String(8192))).toEqual(["0", ["foo"]]);
});

test("a SCAN that finds nothing returns a cursor after a bounded number of reads", () => {
  const { node, client } = world();
  let reads = 0;
  node.reply = ({ spec }): Reply | undefined => {
    if (spec !== KEY_SCAN) return undefined;
    reads += 1;
    const one = { type: "integer", value: 1 } as const;
    return { type: "array", items: [one, one, { type: "integer", value: 0 }, { type: "array", items: [] }] };
  };
  expect(client.ask("SCAN", "0", "MATCH", "nothing")).toEqual([String(16384 + 1), []]);
  expect(reads).toBe(SCAN_READS_MAX);
});

test("SCAN, KEYS, DBSIZE and RANDOMKEY fail if a shard does not reply", () => {
  const { node, client } = filled();
  node.reply = ({ slot, shard }) => (slot >= 8192 || shard === 2 ? NO_LEADER : undefined);
  for (const command of ["SCAN 0", "KEYS *", "DBSIZE", "RANDOMKEY"]) {
    expect(client.ask(...command.split(" ")), command).toBe("-CLUSTERDOWN The shard has no leader");
  }
});

test("RANDOMKEY returns nil only if no key is left, although the shards draw only expired ones", () => {
  const { node, client } = filled();
  const expired = (slot: Slot): Reply =>
    encodeKeyScanReply({ keys: [], examined: 1_000, next: { slot: (slot + 1) as Slot, cursorId: 0 } });
  node.reply = ({ spec, slot }) =>
    spec === RANDOM_KEY ? NIL : spec === KEY_SCAN && slot < 3 ? expired(slot) : undefined;
  expect(["foo", "bar", "{bar}2"]).toContain(client.ask("RANDOMKEY"));
  const end = encodeKeyScanReply({ keys: [], examined: 1, next: undefined });
  node.reply = ({ spec }) => (spec === RANDOM_KEY ? NIL : spec === KEY_SCAN ? end : undefined);
  expect(client.ask("RANDOMKEY")).toBe(null);
  node.reply = ({ spec }) => (spec === RANDOM_KEY ? NIL : spec === KEY_SCAN ? NO_LEADER : undefined);
  expect(client.ask("RANDOMKEY")).toBe("-CLUSTERDOWN The shard has no leader");
});

test("KEYS and GETKEYSINSLOT return no key twice when a slot restarts", () => {
  const { node, client } = world();
  const slot = keySlot(utf8Bytes("{t}"));
  let reads = 0;
  node.reply = ({ spec }): Reply | undefined => {
    if (spec !== KEY_SCAN) return undefined;
    reads += 1;
    const names = ["{t}1", "{t}2", "{t}3", "{t}4"].slice(0, reads + 1);
    const next = reads === 3 ? undefined : { slot: slot as Slot, cursorId: 7 };
    return encodeKeyScanReply({ keys: names.map(utf8Bytes), examined: names.length, next });
  };
  // KEYS scans only for a client that allows stale reads, and on the cluster port.
  client.ask("READONLY");
  expect(client.ask("KEYS", "*")).toEqual(["{t}1", "{t}2", "{t}3", "{t}4"]);
  reads = 0;
  expect(client.ask("CLUSTER", "GETKEYSINSLOT", String(slot), "9")).toEqual(["{t}1", "{t}2", "{t}3", "{t}4"]);
});

test("a partly successful FLUSHALL on the cluster port does not fail with a retryable error", () => {
  const answers = (first: Reply, second: Reply): Shown => {
    const { node, client } = inElection(undefined);
    node.reply = ({ spec, slot }) => (spec === CLEAR_KEYS ? (slot < 8192 ? first : second) : undefined);
    return client.ask("FLUSHALL");
  };
  expect(answers(OK, OK)).toBe("OK");
  expect(answers(NO_LEADER, NO_LEADER)).toBe("-CLUSTERDOWN The shard has no leader");
  expect(answers(NO_LEADER, LOST)).toBe("-INDETERMINATE the outcome is not known");
  expect(answers(OK, NO_LEADER)).toMatch(/^-INDETERMINATE some shards are empty, but shard 2 answered: CLUSTERDOWN/);
});

test("invalid arguments get Redis' errors, and long patterns are rejected", () => {
  const { client } = world();
  const table: [string, string][] = [
    ["SCAN x", "-ERR invalid cursor"],
    ["SCAN -1", "-ERR invalid cursor"],
    ["SCAN 0 COUNT", "-ERR syntax error"],
    ["SCAN 0 COUNT x", "-ERR value is not an integer or out of range"],
    ["FLUSHALL now", "-ERR syntax error"],
    ["CLUSTER COUNTKEYSINSLOT 16384", "-ERR Invalid slot"],
    ["CLUSTER GETKEYSINSLOT 0 -1", "-ERR Invalid slot or number of keys"],
    ["CLUSTER GETKEYSINSLOT a 1", "-ERR value is not an integer or out of range"],
  ];
  for (const [command, text] of table) expect(client.ask(...command.split(" ")), command).toBe(text);
  const long = "a".repeat(REQUEST_LIMITS.patternBytesMax + 1);
  expect(client.ask("KEYS", long)).toBe(`-ERR the pattern is longer than ${REQUEST_LIMITS.patternBytesMax} bytes`);
  expect(client.ask("SCAN", "0", "MATCH", long)).toBe(
    `-ERR the pattern is longer than ${REQUEST_LIMITS.patternBytesMax} bytes`,
  );
});

test("KEYS fails above its reply limit, and recommends SCAN", () => {
  const { node, client } = world();
  node.replyLimits.readBytesMax = 33_554_432;
  const keys = Array.from({ length: 1_000 }, () => new Uint8Array(1_000));
  const page = { ...EMPTY_VIEW_REPLY, owned: [ALL_SLOTS], keys, next: { slot: 1 as Slot, key: undefined } };
  const actions: string[] = [];
  node.reply = ({ args }) => {
    actions.push(VIEW_REQUEST_CODEC.decode(args[0]!).action);
    return bulk(VIEW_REPLY_CODEC.encode(page));
  };
  expect(client.ask("KEYS", "*")).toMatch(/^-ERR the keys take more than 33554432 bytes .* together; use SCAN/);
  expect(node.admission.replies.bytes).toBe(0);
  expect(actions.at(-1)).toBe("close");
  expect(client.ask("DBSIZE")).toBe(0);
});

test("KEYS drops its keys and begins again if a view is lost, and gives up after a few attempts", () => {
  const { node, client } = world();
  const first = { ...EMPTY_VIEW_REPLY, owned: [ALL_SLOTS], keys: [utf8Bytes("old")] };
  let losses = 1;
  node.reply = ({ args, shard }) => {
    const isRead = VIEW_REQUEST_CODEC.decode(args[0]!).action === "read";
    if (losses === 0) return undefined;
    if (isRead) losses -= 1;
    const next = { slot: 1 as Slot, key: undefined };
    if (shard === undefined) return bulk(VIEW_REPLIES_CODEC.encode(new Map([[groupId(1), { ...first, next }]])));
    return bulk(VIEW_REPLY_CODEC.encode(isRead ? { ...EMPTY_VIEW_REPLY, status: "lost" } : { ...first, next }));
  };
  expect(client.ask("KEYS", "*")).toEqual([]);
  losses = 100;
  expect(client.ask("KEYS", "*")).toMatch(/^-TRYAGAIN The shards could not be read at one moment/);
  expect(node.admission.replies.bytes).toBe(0);
});

test.each(["DBSIZE", "KEYS *"])("%s asks the coordinator if a shard has locks, although nothing changes", (command) => {
  const { node, client } = world(two);
  node.reply = (request) => {
    if (node.coordinated.has(request)) return NO_LEADER;
    const owned = node.map.shards.find(({ group }) => group === request.shard)!.slots;
    // The first shard may have applied a transaction for which the second one still waits.
    return bulk(VIEW_REPLY_CODEC.encode({ ...EMPTY_VIEW_REPLY, owned, isLocked: request.shard === 2 }));
  };
  expect(client.ask(...command.split(" "))).toBe("-CLUSTERDOWN The shard has no leader");
});

test("commands on the whole keyspace cannot be queued after MULTI on the cluster port", () => {
  const { client } = filled(true);
  client.ask("MULTI");
  expect(client.ask("KEYS", "*")).toBe("-ERR Command not allowed inside a transaction");
});

/**
 * The other node leads the second shard, but this node does not know that or cannot reach it. Requests to that shard
 * get `found`.
 */
function inElection(found: Reply | undefined, unreachable = false) {
  const { node, client } = filled(true);
  const leaderOf = node.leaderOf.bind(node);
  if (unreachable) node.isUp = () => false;
  else node.leaderOf = (group) => (group === 2 ? undefined : leaderOf(group));
  node.reply = ({ redirect, slot }) => (redirect && slot >= 8192 ? found : undefined);
  return { node, client };
}

test("FLUSHALL on the cluster port includes shards without a known leader, which every node would otherwise skip", () => {
  for (const unreachable of [false, true]) {
    const { node, client } = inElection(undefined, unreachable);
    expect(client.ask("FLUSHALL")).toBe("OK");
    expect([...node.rows.keys()]).toEqual([]);
  }
  const { node, client } = inElection(undefined);
  node.reply = ({ slot }) => (slot >= 8192 ? NO_LEADER : undefined);
  expect(client.ask("FLUSHALL")).toMatch(/^-INDETERMINATE some shards are empty, but shard 2 answered: CLUSTERDOWN/);
});

test("reads on the cluster port wait for a shard's leader, so no shard is omitted or reported twice", () => {
  const outcomes = (found: Reply | undefined, level = 9): Shown[] => {
    const { node, client } = inElection(found);
    node.requestLimits = requestLimitsAt(level as Level);
    return ["DBSIZE", "SCAN 0", "KEYS *"].map((command) => client.ask(...command.split(" ")));
  };
  expect(outcomes(undefined)).toEqual([3, ["0", ["bar", "{bar}2", "foo"]], ["bar", "{bar}2", "foo"]]);
  const moved = errorReply("MOVED", "8192 127.0.0.1:7380");
  expect(outcomes(moved)).toEqual([2, ["0", ["bar", "{bar}2"]], ["bar", "{bar}2"]]);
  const down = "-CLUSTERDOWN The shard has no leader";
  expect(outcomes(NO_LEADER)).toEqual([down, down, down]);
  // From level 10 on, the leader must also have named a lister.
  const changing = expect.stringMatching(/^-TRYAGAIN The masters are changing/);
  expect(outcomes(undefined, 10)).toEqual([changing, expect.anything(), changing]);
});

test("CLUSTER SLOT-STATS on the cluster port waits for a shard's leader, so only one node reports a slot", () => {
  const slotsOf = (found: Reply | undefined, query: string): Shown => {
    const { node, client } = inElection(found);
    const duringElection = node.reply;
    node.reply = (request) => {
      if (request.spec !== SLOT_STATS) return duringElection?.(request);
      // Each slot has as many keys as its number.
      const length = decodeLastSlot(request.args[0] as Uint8Array) - request.slot + 1;
      const idle = { diskBytes: 0, commands: 0, commandsPerMinute: 0, bytesIn: 0, bytesOut: 0 };
      return bulk(encodeSlotStats(Array.from({ length }, (_, at) => ({ ...idle, keys: request.slot + at }))));
    };
    const reply = client.ask("CLUSTER", "SLOT-STATS", ...query.split(" "));
    return Array.isArray(reply) ? (reply as Shown[][]).map(([slot]) => slot as Shown) : reply;
  };
  const moved = errorReply("MOVED", "8192 127.0.0.1:7380");
  expect(slotsOf(moved, "ORDERBY key-count LIMIT 1")).toEqual([8191]);
  expect(slotsOf(moved, "SLOTSRANGE 8191 8192")).toEqual([8191]);
  expect(slotsOf(undefined, "SLOTSRANGE 8191 8192")).toEqual([8191, 8192]);
  expect(slotsOf(NO_LEADER, "SLOTSRANGE 8191 8192")).toBe("-CLUSTERDOWN The shard has no leader");
  expect(slotsOf(NO_LEADER, "SLOTSRANGE 0 1"), "a shard outside the range needs no leader").toEqual([0, 1]);
});

test("CLUSTERSCAN covers all shards on the cluster port, and its cursor hashes to the next slot", () => {
  const { client } = filled(true);
  const [cursor, keys] = client.ask("CLUSTERSCAN", "0", "COUNT", "2") as [string, Shown[]];
  expect(keys).toEqual(["bar", "{bar}2"]);
  expect(keySlot(utf8Bytes(cursor))).toBe(8192);
  expect(client.ask("CLUSTERSCAN", cursor)).toEqual(["0", ["foo"]]);
  expect(client.ask("CLUSTERSCAN", "0", "SLOT", "5061", "TYPE", "string")).toEqual(["0", ["bar", "{bar}2"]]);
  // The fake node ignores patterns, which shows that only the tag's slot is read.
  expect(client.ask("CLUSTERSCAN", "0", "MATCH", "{bar}*")).toEqual(["0", ["bar", "{bar}2"]]);
  expect(client.ask("CLUSTERSCAN", "0", "MATCH", "{bar}*", "SLOT", "12182")).toEqual(["0", []]);
  expect(client.ask("CLUSTERSCAN", cursor, "SLOT", "3")).toBe("-ERR Cursor slot mismatch with SLOT argument");
  expect(client.ask("CLUSTERSCAN", "0", "SLOT", "16384")).toBe("-ERR Invalid or out of range slot");
  expect(client.ask("CLUSTERSCAN", "0", "TYPE", "other")).toBe("-ERR unknown type name 'other'");
  expect(client.ask("CLUSTERSCAN", "5")).toBe("-ERR Invalid cursor");
});

test("a cursor finishes its slot on a node that has never led it", () => {
  const { client } = filled(true);
  expect(client.ask("SCAN", "12182")).toEqual(["0", ["foo"]]);
  expect(client.ask("SCAN", "12182", "MATCH", "{foo}*")).toEqual(["0", ["foo"]]);
  expect(client.ask("SCAN", "12181")).toEqual(["0", []]);
});

test("SCAN and KEYS read only one slot if the pattern fixes the hash tag", () => {
  const { client } = filled();
  // The fake node ignores patterns, so the keys show which slots were read.
  const check = (patterns: string[], keys: string[]): void => {
    for (const pattern of patterns) {
      expect(client.ask("SCAN", "0", "MATCH", pattern), pattern).toEqual(["0", keys]);
      expect(client.ask("KEYS", pattern), pattern).toEqual(keys);
    }
  };
  check(["{foo}*", "a}{foo}?{bar}"], ["foo"]);
  check(["*{foo}", "?{foo}", "{fo?}*", "{}{foo}*", "[{]{foo}", "{fo\\o}", "{foo"], ["bar", "{bar}2", "foo"]);
});

test("former slots count for SCAN, FLUSHDB and KEYS with a fixed tag, but not for replies that clients add up", () => {
  const { node, client } = filled(true);
  expect(client.ask("KEYS", "{foo}*")).toEqual([]);
  node.formerSlots = [{ from: 12000, to: 13000 }];
  expect(client.ask("SCAN", "0")).toEqual(["0", ["bar", "{bar}2", "foo"]]);
  expect(client.ask("KEYS", "{foo}*")).toEqual(["foo"]);
  expect([client.ask("KEYS", "*"), client.ask("DBSIZE")]).toEqual([["bar", "{bar}2"], 2]);
  expect([client.ask("FLUSHDB"), node.rows.size]).toEqual(["OK", 0]);
});

test("a former leader does not list its own replica's keys after READONLY", () => {
  const { node, client } = filled(true);
  node.formerSlots = [{ from: 8192, to: 16383 }];
  const lagging = encodeKeyScanReply({ keys: [], examined: 0, next: undefined });
  node.reply = ({ allowStale }) => (allowStale ? lagging : undefined);
  client.ask("READONLY");
  expect(client.ask("SCAN", "0", "MATCH", "{foo}*")).toEqual(["0", ["foo"]]);
  expect(client.ask("KEYS", "{foo}*")).toEqual(["foo"]);
});

test.each([false, true])("a joining node does not report an empty keyspace (cluster port: %s)", (redirect) => {
  const { node, client } = filled(redirect);
  node.map = { ...node.map, shards: [] };
  for (const command of ["SCAN 0", "KEYS *", "DBSIZE", "FLUSHALL"])
    expect(client.ask(...command.split(" ")), command).toMatch(/^-CLUSTERDOWN This node has not received/);
});
