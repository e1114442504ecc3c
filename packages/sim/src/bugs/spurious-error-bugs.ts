import type { NodeId } from "sherd/core/base";
import { diskFullError, noEffectError } from "sherd/core/execution/commands";
import { isClientCommand } from "sherd/core/execution/state-machine";
import { Node } from "sherd/core/node";
import { TimeGuard } from "sherd/core/replication/routing";
import type { Sabotage } from "../node/index.ts";
import type { Bug } from "./bug.ts";
import { patched } from "./cross-shard-bugs.ts";

const REFUSED_EVERY = 20;
const FIRST_LEADER_TERM = 2;
/** A new cluster can store settings by then. */
const FORMED_MS = 2_000;
/** This is shorter than the time for which a crash excuses an outage. */
const LOST_LEADER_MS = 4_000;
const FULL = diskFullError("the shard's leader");
const OVERLOADED = noEffectError("CLUSTERDOWN", "The shard's leader has too much to do");

function laterLeadersRefuse(): Sabotage {
  let commands = 0;
  return patched(TimeGuard, ({ errorFor }) => ({
    errorFor(shard, request, args) {
      const isAffected = isClientCommand(request.spec.opcode) && shard.applied.term > FIRST_LEADER_TERM;
      if (isAffected) commands += 1;
      return isAffected && commands % REFUSED_EVERY === 0 ? OVERLOADED : errorFor.call(this, shard, request, args);
    },
  }));
}

function fullDiskRemembered(): Sabotage {
  const nodes: Node[] = [];
  let [wasFull, writes] = [false, 0];
  return {
    node(node) {
      nodes.push(node);
      return node;
    },
    ...patched(TimeGuard, ({ errorFor }) => ({
      errorFor(shard, request, args) {
        wasFull ||= nodes.some(({ diskFull }) => diskFull);
        const isAffected = wasFull && request.spec.name === "set";
        if (isAffected) writes += 1;
        return isAffected && writes % REFUSED_EVERY === 0 ? FULL : errorFor.call(this, shard, request, args);
      },
    })),
  };
}

/** The clusters of deliberate bugs begin without `close-when-cut-off`. Each process tries once to turn it on. */
const closingTurnedOn = (): Sabotage => ({
  node(node, { world, process }) {
    world.after(FORMED_MS, () => process.run(() => node.changeSettings({ closeWhenCutOff: true }, () => {})));
    return node;
  },
});

function oneShardCutsOff(): Sabotage {
  const lastLedMs = new WeakMap<Node, Map<NodeId, number>>();
  function get(this: Node): boolean {
    const seen = lastLedMs.get(this) ?? new Map<NodeId, number>();
    lastLedMs.set(this, seen);
    for (const { group } of this.map.shards) {
      const leader = this.components.hints.reachableLeader(group);
      if (leader !== undefined) seen.set(leader, this.nowMs);
    }
    return [...seen].some(([leader, ms]) => !this.isUp(leader) && this.nowMs - ms < LOST_LEADER_MS);
  }
  return {
    patch() {
      const original = Object.getOwnPropertyDescriptor(Node.prototype, "isCutOff") as PropertyDescriptor;
      Object.defineProperty(Node.prototype, "isCutOff", { ...original, get });
      return () => void Object.defineProperty(Node.prototype, "isCutOff", original);
    },
  };
}

/** These bugs refuse only some requests, and without effect. So no data is wrong, and the cluster seems to recover. */
export const spuriousErrorBugs: readonly Bug[] = [
  {
    name: "spurious-clusterdown",
    what: "after a change of leader, a healthy shard refuses every twentieth command with CLUSTERDOWN",
    make: laterLeadersRefuse,
    profile: "crashes",
    profileChanges: { faults: ["transfer leader"], share: 1, compacting: true },
    startsNew: true,
    breaks: "an error has a cause",
  },
  {
    name: "needless-close",
    what: "a node that loses the leader of any one shard closes its connections as if it were cut off",
    make: oneShardCutsOff,
    timing: closingTurnedOn,
    profile: "crashes",
    profileChanges: { faults: ["crash"], share: 1, everyMs: [5_000, 7_000], compacting: true },
    startsNew: true,
    breaks: "an error has a cause",
  },
  {
    name: "spurious-misconf",
    what: "once any disk has been nearly full, the leaders refuse every twentieth SET with MISCONF",
    make: fullDiskRemembered,
    profile: "disk",
    profileChanges: { faults: ["disk full"], share: 1, compacting: true },
    startsNew: true,
    breaks: "an error has a cause",
  },
];
