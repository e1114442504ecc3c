import { expect, test } from "vitest";
import { type NodeId, SeededRandom } from "../core/base/index.ts";
import type { NodeStatus, Problem } from "../core/node/index.ts";
import type { ReplicaInfo } from "../core/replication/cluster/index.ts";
import { bootstrapPlan } from "../planning/plan.ts";
import { fileWith, peersWithRelay, statusOf } from "../status/testing/status-replies.ts";
import type { NoReplyReason } from "./ask-peer.ts";
import { ANNOUNCED, nextStopStep } from "./stop-delay.ts";

/** Every node has a replica of every group. */
function clusterOf(count: number) {
  const plan = bootstrapPlan({
    ...fileWith([1, 2, 3, 4, 5].slice(0, Math.max(3, count))),
    replicas: Math.max(3, count),
  });
  const ids = [...plan.nodes.keys()].slice(0, count);
  const shards = plan.shards.map((shard) => ({
    ...shard,
    replicas: shard.replicas.filter(({ node }) => ids.includes(node)),
  }));
  const nodes = new Map([...plan.nodes].slice(0, count));
  return { ids, map: { ...plan, nodes, shards, metaReplicas: shards[0]?.replicas ?? [] } };
}

test.for([
  ["ready ready", "stop"],
  ["ready down", "wait"],
  ["ready late", "wait"],
  ["late late", "wait"],
  ["ready unready", "wait"],
  ["down unready", "wait"],
  ["ready stop-announced", "wait"],
  ["ready stop-delayed", "stop"],
  ["down stop-delayed", "stop"],
  ["stop-announced stop-announced", "stop"],
  ["ready", "stop"],
  ["ready ready ready down", "stop"],
  ["ready ready down down", "wait"],
  ["unready down down down", "stop"],
] as const)("with peers that are %s, the node must %s", ([states, expected]) => {
  const words = states.split(" ");
  const { ids, map } = clusterOf(words.length + 1);
  const peers = words.map((word, at): [NodeId, NodeStatus | NoReplyReason] => {
    const id = ids[at + 1] as NodeId;
    if (word === "down" || word === "late") return [id, word];
    const problems = word.startsWith("stop") ? [{ ...ANNOUNCED, kind: word as Problem["kind"] }] : [];
    return [id, { ...statusOf(map, id), ready: word !== "unready", problems }];
  });
  expect(nextStopStep(ids[0] as NodeId, ANNOUNCED, map, new Map(peers)) === "stop" ? "stop" : "wait").toBe(expected);
});

test.for([3, 5])(
  "if all but one of %i nodes are told to stop, they take turns in any order of their queries",
  (count) => {
    const { ids, map } = clusterOf(count);
    for (let seed = 1; seed <= 200; seed += 1) {
      const random = new SeededRandom(seed, 0);
      const nodes = ids.map((id) => ({
        status: statusOf(map, id),
        state: "running" as "running" | Problem | "down" | "restarted",
        replies: new Map<NodeId, NodeStatus | "down">(),
      }));
      type Model = (typeof nodes)[number];
      const replyOf = ({ state, status }: Model): NodeStatus | "down" =>
        state === "down" ? state : { ...status, problems: typeof state === "string" ? [] : [state] };
      const advance = (node: Model): Model["state"] => {
        const { state, replies, status } = node;
        if (state === "running") return ANNOUNCED;
        if (typeof state === "string") return random.below(10) === 0 ? "restarted" : state;
        const other = nodes.find((one) => one !== node && !replies.has(one.status.id));
        if (other !== undefined) {
          replies.set(other.status.id, replyOf(other));
          return state;
        }
        const next = nextStopStep(status.id, state, map, replies);
        replies.clear();
        return next === "stop" ? "down" : next;
      };
      let downMax = 0;
      for (let step = 0; step < 2_000; step += 1) {
        const node = nodes[1 + random.below(count - 1)] as Model;
        node.state = advance(node);
        downMax = Math.max(downMax, nodes.filter(({ state }) => state === "down").length);
      }
      expect(downMax, `seed ${seed}`).toBeLessThan(count / 2);
      expect(
        nodes.filter(({ state }) => state === "restarted"),
        `seed ${seed}`,
      ).toHaveLength(count - 1);
    }
  },
);

test.for(["leaving", "removed"])("a node waits while the corrupt replica of another node is %s", (stage) => {
  const { ids, map: whole } = clusterOf(3);
  const [self, , corrupt] = ids as [NodeId, NodeId, NodeId];
  const rebuild = (replica: ReplicaInfo): ReplicaInfo[] => {
    if (replica.node !== corrupt) return [replica];
    return stage === "leaving" ? [{ ...replica, leaves: true, damaged: true }] : [];
  };
  const shards = whole.shards.map((shard, at) =>
    at > 0 ? shard : { ...shard, replicas: shard.replicas.flatMap(rebuild) },
  );
  const map = { ...whole, shards };
  const stepOf = (node: NodeId) =>
    nextStopStep(node, ANNOUNCED, map, new Map(ids.filter((id) => id !== node).map((id) => [id, statusOf(map, id)])));
  expect(stepOf(self)).toMatchObject({ text: expect.stringContaining("waits for node-3 ") as string });
  expect(stepOf(corrupt)).toBe("stop");
});

/** Three machines have two nodes each. Their first nodes have the meta group, and their second ones the shards. */
function threeMachines() {
  const plan = bootstrapPlan(fileWith([1, 2, 3, 4, 5, 6]));
  const infos = [...plan.nodes.values()].map((info, at) => ({ ...info, machine: `m${at % 3}` }));
  const triple = (first: number) => infos.slice(first, first + 3).map(({ id }) => ({ node: id }) as ReplicaInfo);
  const shards = plan.shards.map((shard) => ({ ...shard, replicas: triple(3) }));
  const map = { ...plan, nodes: new Map(infos.map((info) => [info.id, info])), metaReplicas: triple(0), shards };
  return { infos, map };
}

test("a node that is not ready may restart while a half-stopped machine waits for it", () => {
  const { infos, map } = threeMachines();
  const [stopped, sibling, , waiting, unready] = infos.map(({ id }) => id);
  const delayed = (id: NodeId): NodeStatus => ({
    ...statusOf(map, id),
    problems: [{ ...ANNOUNCED, kind: "stop-delayed" }],
  });
  const all = new Map<NodeId, NodeStatus | "down">(infos.map(({ id }) => [id, statusOf(map, id)]));
  all.set(stopped!, "down").set(waiting!, delayed(waiting!));
  all.set(unready!, { ...statusOf(map, unready!), ready: false });
  const stepOf = (self: NodeId) =>
    nextStopStep(self, ANNOUNCED, map, new Map([...all].filter(([id]) => id !== self)), self !== unready);
  expect(stepOf(waiting!)).toMatchObject({ kind: "stop-delayed" });
  expect(stepOf(unready!)).toBe("stop");
  // If its whole machine stops, it would not return before the other machine does.
  all.set(sibling!, delayed(sibling!));
  expect(stepOf(unready!)).toMatchObject({ kind: "stop-delayed" });
});

test("two machines that reboot at once take turns, in any order of their nodes' queries", () => {
  const { infos, map } = threeMachines();
  for (let seed = 1; seed <= 100; seed += 1) {
    const random = new SeededRandom(seed, 0);
    const nodes = infos.map(({ id, machine }) => ({
      id,
      machine,
      status: statusOf(map, id),
      state: (machine === "m2" ? "running" : ANNOUNCED) as "running" | Problem | "down",
      replies: new Map<NodeId, NodeStatus | "down">(),
    }));
    for (let step = 0; nodes.some(({ state }) => state !== "running"); step += 1) {
      if (step > 5_000) expect.fail(`the machines wait for each other with seed ${seed}`);
      const node = nodes[random.below(nodes.length)]!;
      const siblings = nodes.filter(({ machine }) => machine === node.machine);
      if (siblings.every(({ state }) => state === "down") && random.below(10) === 0)
        for (const one of siblings) one.state = "running";
      if (typeof node.state === "string") continue;
      const other = nodes.find((one) => one !== node && !node.replies.has(one.id));
      if (other !== undefined) {
        const { id, state, status } = other;
        node.replies.set(id, state === "down" ? state : { ...status, problems: state === "running" ? [] : [state] });
        continue;
      }
      const next = nextStopStep(node.id, node.state, map, node.replies);
      node.replies.clear();
      node.state = next === "stop" ? "down" : next;
      expect(new Set(nodes.filter(({ state }) => state === "down").map(({ machine }) => machine)).size).toBeLessThan(2);
    }
  }
  // A machine that has begun goes on, even if its name is the later one.
  const [first, begun, , , waiting] = infos.map(({ id }) => id);
  const self = infos[3]!.id;
  const peers = new Map<NodeId, NodeStatus | "down">(
    infos.filter(({ id }) => id !== self).map(({ id }) => [id, statusOf(map, id)]),
  );
  peers.set(begun!, "down");
  for (const id of [first!, waiting!])
    peers.set(id, { ...statusOf(map, id), problems: [{ ...ANNOUNCED, kind: "stop-delayed" }] });
  expect(nextStopStep(self, ANNOUNCED, map, peers)).toMatchObject({ kind: "stop-delayed" });
});

test("the only relay of a quorum waits, and an end of the relayed link does not", () => {
  const { ids, map } = clusterOf(3);
  const [relay, ...ends] = ids as [NodeId, NodeId, NodeId];
  const replies = ids.map((id) => [id, { ...statusOf(map, id), peers: peersWithRelay(map, id, ends, relay) }] as const);
  const stepOf = (self: NodeId) => nextStopStep(self, ANNOUNCED, map, new Map(replies.filter(([id]) => id !== self)));
  expect(stepOf(relay)).toMatchObject({ text: expect.stringContaining("to reach each other without it") as string });
  expect(stepOf(ends[0])).toBe("stop");
});

test.for([
  ["stop-delayed", true],
  ["stop-announced", false],
  ["stopping", false],
] as const)("a relay without replicas may stop while the other possible relay is %s: %s", ([kind, mayStop]) => {
  const { ids, map: whole } = clusterOf(5);
  const [one, other, dead, spare, relay] = ids as [NodeId, NodeId, NodeId, NodeId, NodeId];
  const replicas = whole.metaReplicas.filter(({ node }) => node !== spare && node !== relay);
  const map = { ...whole, metaReplicas: replicas, shards: whole.shards.map((shard) => ({ ...shard, replicas })) };
  const peers = new Map<NodeId, NodeStatus | NoReplyReason>([[dead, "down"]]);
  for (const id of [one, other, spare]) {
    const problems = id === spare ? [{ ...ANNOUNCED, kind }] : [];
    peers.set(id, { ...statusOf(map, id), problems, peers: peersWithRelay(map, id, [one, other], relay) });
  }
  expect(nextStopStep(relay, ANNOUNCED, map, peers) === "stop").toBe(mayStop);
});

test.for([
  ["ready building failed", "wait"],
  ["ready building ready", "stop"],
  ["building building building", "stop"],
  ["failed ready building", "stop"],
] as const)("if the indexes of the node and its peers are %s, it must %s", ([states, expected]) => {
  const { ids, map } = clusterOf(3);
  const words = states.split(" ") as NodeStatus["groups"][number]["indexes"][];
  const [own, ...peers] = ids.map((id, at) => statusOf(map, id, (group) => ({ ...group, indexes: words[at] })));
  const next = nextStopStep(own!.id, ANNOUNCED, map, new Map(peers.map((one) => [one.id, one])), true, own!.groups);
  expect(next === "stop" ? next : next.text).toMatch(expected === "stop" ? /^stop$/ : /the indexes of node-2, node-3/);
});
