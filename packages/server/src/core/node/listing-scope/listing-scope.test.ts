import { expect, test } from "vitest";
import { ALL_SLOTS, type GroupId, groupId, latin1, latin1Bytes, type SlotRange, term } from "../../base/index.ts";
import { Role } from "../../raft/index.ts";
import type { ClusterMap } from "../../replication/cluster/index.ts";
import { withMovedSlots } from "../../replication/cluster/layout.ts";
import type { Replica } from "../../replication/replica/index.ts";
import { FakeNode, hexId } from "../../service/connection/testing/fake-node.ts";
import { ListingScope, RETENTION_MS, SCAN_PAUSE_MS_MAX, TOPOLOGY_VALID_MS } from "./listing-scope.ts";

const [SELF, OTHER] = [hexId(1), hexId(2)];
const [HOSTED, REMOTE] = [groupId(1), groupId(2)];
const HOSTED_SLOTS = { from: 0, to: 8191 };
const REMOTE_SLOTS = { from: 8192, to: 16383 };

function firstMap(): ClusterMap {
  const { map } = new FakeNode({ shards: 2, nodes: [{ clusterPort: 1 }, { clusterPort: 2 }] });
  return { ...map, shards: map.shards.map((shard, at) => ({ ...shard, replicas: shard.replicas.slice(at) })) };
}

/** A node that has a replica of the first of two shards. The other node leads both at first. */
class Fixture {
  nowMs = 0;
  hintAgeMs = 0;
  file: string | undefined;
  writeError: string | undefined;
  readonly warnings: string[] = [];
  readonly map = { current: firstMap(), isCurrent: true };
  readonly eligibility = { diskFaulty: false, diskUnhealthy: false };
  readonly #replica: { role: Role; serves: boolean } = { role: Role.follower, serves: true };
  scope = this.#open(false);

  #open(hasRestarted: boolean): ListingScope {
    const leaderOf = (group: GroupId) => {
      const node = group === HOSTED && this.#replica.role === Role.leader ? SELF : OTHER;
      return { node, term: term(2), keys: 1 };
    };
    const disk = {
      readFile: () => (this.file === undefined ? undefined : latin1Bytes(this.file)),
      tryWriteFile: (_path: string, bytes: Uint8Array) => {
        if (this.writeError === undefined) this.file = latin1(bytes);
        return this.writeError;
      },
    };
    return new ListingScope(
      {
        self: SELF,
        env: { monotonicMs: () => this.nowMs },
        disk,
        warnings: { log: (_nowMs, _level, key) => void this.warnings.push(key) },
        map: this.map,
        replicas: new Map([[HOSTED, this.#replica as Replica]]),
        log: undefined as never,
        hints: { leaderOf, hintAgeMs: () => this.hintAgeMs, isUp: () => true, send() {} },
        eligibility: this.eligibility,
      },
      hasRestarted,
    );
  }

  get slots(): SlotRange[] {
    return this.scope.slots().ranges();
  }

  restart(): void {
    this.scope = this.#open(true);
  }

  leadFor(ms: number): void {
    this.#replica.role = Role.leader;
    this.scope.onLeaderChange(HOSTED);
    this.pass(ms);
    this.#replica.role = Role.follower;
    this.scope.onLeaderChange(HOSTED);
  }

  pass(ms: number): void {
    for (const endMs = this.nowMs + ms; this.nowMs < endMs; ) this.scope.tick((this.nowMs += 30_000));
  }

  changeMap(change: (map: ClusterMap) => ClusterMap): void {
    this.map.current = change(this.map.current);
    this.scope.onMap(this.map.current);
  }
}

test("a leadership counts for as long as a topology is valid after its end, and writes no file", () => {
  const node = new Fixture();
  expect(node.slots).toEqual([]);
  node.leadFor(2 * RETENTION_MS);
  node.pass(TOPOLOGY_VALID_MS);
  expect(node.slots).toEqual([HOSTED_SLOTS]);
  node.pass(RETENTION_MS - TOPOLOGY_VALID_MS + 1);
  expect([node.slots, node.file]).toEqual([[], undefined]);
});

test("a follower that becomes a leader also covers the other shards of its predecessor", () => {
  const node = new Fixture();
  for (const group of [HOSTED, REMOTE]) node.scope.onLeaderChange(group);
  node.leadFor(0);
  expect(node.slots).toEqual([ALL_SLOTS]);
  node.pass(RETENTION_MS + 1);
  expect(node.slots).toEqual([]);
});

test("a running scan keeps its slots, but a new command does not get them", () => {
  const node = new Fixture();
  node.leadFor(0);
  node.pass(TOPOLOGY_VALID_MS);
  node.scope.slotsOfScan(true);
  while (node.nowMs < 3 * RETENTION_MS) {
    node.pass(SCAN_PAUSE_MS_MAX);
    expect(node.scope.slotsOfScan(false).ranges()).toEqual([HOSTED_SLOTS]);
  }
  expect([node.slots, node.scope.slotsOfScan(true).ranges()]).toEqual([[], []]);
  node.pass(SCAN_PAUSE_MS_MAX + 1);
  expect(node.scope.slotsOfScan(false).ranges()).toEqual([]);
});

test("slots that left a shard before this node led it are covered, because another node's map may lag", () => {
  const node = new Fixture();
  node.changeMap((map) => withMovedSlots(map, [{ from: 0, to: 99, group: REMOTE, epoch: 2 }]));
  expect([node.slots, node.file]).toEqual([[], "0-99\n"]);
  node.leadFor(0);
  expect(node.slots).toEqual([HOSTED_SLOTS]);
  node.restart();
  expect(node.slots).toEqual([HOSTED_SLOTS]);
  node.leadFor(RETENTION_MS + 1);
  expect([node.slots, node.file]).toEqual([[{ from: 100, to: 8191 }], ""]);
});

test("slots that are about to arrive are covered, because this node's map may lag", () => {
  const node = new Fixture();
  node.leadFor(0);
  node.changeMap((map) => ({ ...map, reshard: { target: [{ ...REMOTE_SLOTS, group: HOSTED }], bytesPerSecond: 1 } }));
  expect(node.slots).toEqual([ALL_SLOTS]);
});

test("a node names itself instead of a leader that has long been silent, and remembers that after a restart", () => {
  const node = new Fixture();
  expect([...node.scope.nameMasters()!.values()]).toEqual([OTHER, OTHER]);
  node.hintAgeMs = RETENTION_MS - TOPOLOGY_VALID_MS;
  expect([...node.scope.nameMasters()!.values()]).toEqual([OTHER, SELF]);
  expect(node.slots).toEqual([REMOTE_SLOTS]);
  node.restart();
  expect(node.slots).toEqual([ALL_SLOTS]);
});

test("a node gives no topology that it would not cover after a restart", () => {
  const node = new Fixture();
  node.eligibility.diskFaulty = true;
  expect(node.scope.nameMasters()?.size).toBe(2);
  node.hintAgeMs = Number.POSITIVE_INFINITY;
  expect(node.scope.nameMasters()).toBeUndefined();
  node.eligibility.diskFaulty = false;
  node.writeError = "no space is left";
  expect(node.scope.nameMasters()).toBeUndefined();
  node.writeError = undefined;
  expect([node.scope.nameMasters()?.size, node.file]).toEqual([2, "8192-16383\n"]);
  node.eligibility.diskFaulty = true;
  expect(node.scope.nameMasters()?.size).toBe(2);
});

test("a node whose disk has recovered gives its topology during the backoff", () => {
  const node = new Fixture();
  node.eligibility.diskUnhealthy = true;
  node.hintAgeMs = Number.POSITIVE_INFINITY;
  expect([node.scope.nameMasters()?.size, node.file]).toEqual([2, "8192-16383\n"]);
});

test.each([
  { from: 0, to: 99, group: REMOTE },
  { from: 8192, to: 8291, group: HOSTED },
])("a node names itself for a shard without a leader while the slots $from to $to are due to move", (range) => {
  const node = new Fixture();
  node.changeMap((map) => ({ ...map, reshard: { target: [range], bytesPerSecond: 1 } }));
  node.hintAgeMs = Number.POSITIVE_INFINITY;
  expect(node.scope.nameMasters()?.get(REMOTE)).toBe(SELF);
  node.restart();
  expect(node.slots).toEqual([ALL_SLOTS]);
});

test("the file is written once a stuck or full disk works again", () => {
  const node = new Fixture();
  Object.assign(node.eligibility, { diskFaulty: true, diskUnhealthy: true });
  node.hintAgeMs = Number.POSITIVE_INFINITY;
  node.scope.nameMasters();
  node.pass(1);
  Object.assign(node.eligibility, { diskFaulty: false, diskUnhealthy: false });
  node.writeError = "no space is left";
  node.pass(1);
  expect([node.file, node.warnings]).toEqual([undefined, ["former-slots"]]);
  node.writeError = undefined;
  node.pass(1);
  expect(node.file).toBe("8192-16383\n");
});

test.each(["9000-90", "9000-99999\n", "\0\0"])("a node with the corrupt file %j covers all slots", (file) => {
  const node = new Fixture();
  node.file = file;
  node.restart();
  expect(node.slots).toEqual([ALL_SLOTS]);
});

test("a node covers all slots until its map is current", () => {
  const node = new Fixture();
  node.map.isCurrent = false;
  expect(node.slots).toEqual([ALL_SLOTS]);
});
