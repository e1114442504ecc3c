import { expect, test } from "vitest";
import { type NodeId, TICK_MS } from "../../base/index.ts";
import { Role } from "../../raft/index.ts";
import { Cluster } from "../../raft/testing/cluster.ts";
import { GROUP } from "../../raft/testing/replica.ts";
import type { CurrentMap } from "../cluster/index.ts";
import { decodeMessage, MessageTag } from "../messages/index.ts";
import type { Replica } from "../replica/index.ts";
import { BusyNodes, RECOVERY_TICKS } from "./busy-nodes.ts";

const IDS = [1, 2, 3];
const nodeOf = (id: number): NodeId => `node ${id}` as NodeId;

/** Three real Raft cores, of which the first leads. A blocked node neither ticks nor reads messages. */
class Nodes {
  readonly raft = new Cluster(1);
  readonly busy = new Map<number, BusyNodes>();
  readonly blocked = new Set<number>();
  readonly lastMessages: Replica["lastMessages"] = new Map();
  readonly busyMs: number[] = [];
  readonly #tickMs: number[] = [];
  areNoticesLost = false;
  nowMs = 0;

  constructor() {
    this.raft.bootstrap(IDS);
    this.raft.get(1).core.campaign(GROUP);
    this.raft.runUntilIdle();
    const replicas = IDS.map((id) => ({ replica: id, node: nodeOf(id) }));
    const map = { current: { meta: { replicas }, shards: [{ group: GROUP, replicas }] } } as unknown as CurrentMap;
    for (const id of IDS) {
      const state = this.raft.get(id);
      const replica = Object.create(state, {
        group: { value: GROUP },
        lastMessages: { value: this.lastMessages },
        leads: { get: () => state.role === Role.leader },
      });
      const env = { monotonicMs: () => this.nowMs, requestIteration: () => undefined };
      const links = { sendBusy: (bytes: Uint8Array) => this.#deliver(id, bytes) };
      this.busy.set(
        id,
        new BusyNodes({ env, links, raft: state.core, map, replicas: new Map([[GROUP, replica as Replica]]) }),
      );
    }
  }

  #deliver(from: number, bytes: Uint8Array): void {
    const message = decodeMessage(bytes);
    if (message.tag !== MessageTag.busy || this.areNoticesLost) return;
    for (const id of IDS)
      if (id !== from && !this.blocked.has(id)) this.busy.get(id)?.receive(nodeOf(from), message.notice);
  }

  pass(ms: number): void {
    for (let left = ms; left > 0; left -= TICK_MS) {
      this.nowMs += TICK_MS;
      for (const [id, busy] of this.busy) {
        if (this.blocked.has(id)) busy.meter.step();
        else this.#iterate(id, busy);
      }
    }
  }

  #iterate(id: number, busy: BusyNodes): void {
    this.raft.deliver(this.raft.take(({ to }) => to === id));
    if (busy.tick()) this.busyMs[id] = (this.busyMs[id] ?? 0) + this.nowMs - (this.#tickMs[id] ?? 0);
    this.#tickMs[id] = this.nowMs;
    this.raft.get(id).core.tick(GROUP, Number.POSITIVE_INFINITY);
    this.raft.get(id).run();
    busy.endIteration();
  }

  get leaders(): number[] {
    return IDS.map((id) => this.raft.get(id).leader);
  }
}

test.each([
  ["the leader", [1]],
  ["both followers", [2, 3]],
])("leadership stays while a long command blocks %s, but not without the notices", (_, ids) => {
  for (const areNoticesLost of [false, true]) {
    const nodes = new Nodes();
    nodes.areNoticesLost = areNoticesLost;
    for (const id of ids) nodes.blocked.add(id);
    nodes.pass(3_000);
    expect(nodes.leaders.every((leader) => leader === 1)).toBe(!areNoticesLost);
    if (areNoticesLost) continue;
    nodes.blocked.clear();
    nodes.pass(2_000);
    expect(nodes.leaders).toEqual([1, 1, 1]);
    for (const id of IDS) expect(Math.abs(nodes.busyMs[id]! - 3_000)).toBeLessThanOrEqual(200);
  }
});

test("a leader that pauses without a notice right after a long command stays, but only for a while", () => {
  const nodes = new Nodes();
  nodes.blocked.add(1);
  nodes.pass(1_000);
  nodes.blocked.clear();
  nodes.pass(TICK_MS);
  nodes.areNoticesLost = true;
  nodes.blocked.add(1);
  nodes.pass((RECOVERY_TICKS - 2) * TICK_MS);
  expect(nodes.leaders).toEqual([1, 1, 1]);
  nodes.pass(3_000);
  expect([2, 3]).toContain(nodes.leaders[1]);
});

test("a blocked leader whose link goes down is replaced", () => {
  const nodes = new Nodes();
  nodes.blocked.add(1);
  nodes.pass(1_000);
  nodes.areNoticesLost = true;
  for (const busy of nodes.busy.values()) busy.linkDown(nodeOf(1));
  nodes.pass(3_000);
  expect([2, 3]).toContain(nodes.leaders[1]);
});

test("a delayed notice does not keep a leader that has since asked for votes", () => {
  const nodes = new Nodes();
  const { term } = nodes.raft.get(1);
  nodes.blocked.add(1);
  nodes.pass(500);
  nodes.lastMessages.set(nodeOf(1), { term: term + 1, ageTicks: 0 });
  nodes.pass(2_500);
  expect(nodes.leaders.slice(1)).not.toContain(1);
});
