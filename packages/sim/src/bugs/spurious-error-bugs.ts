import { diskFullError, noEffectError } from "sherd/core/execution/commands";
import { isClientCommand } from "sherd/core/execution/state-machine";
import type { Node } from "sherd/core/node";
import { TimeGuard } from "sherd/core/replication/routing";
import type { Sabotage } from "../node/index.ts";
import type { Bug } from "./bug.ts";
import { patched } from "./cross-shard-bugs.ts";

const REFUSED_EVERY = 20;
const FIRST_LEADER_TERM = 2;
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
    name: "spurious-misconf",
    what: "once any disk has been nearly full, the leaders refuse every twentieth SET with MISCONF",
    make: fullDiskRemembered,
    profile: "disk",
    profileChanges: { faults: ["disk full"], share: 1, compacting: true },
    startsNew: true,
    breaks: "an error has a cause",
  },
];
