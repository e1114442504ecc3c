import type { GroupId } from "sherd/core/base";
import { FETCH, FINISH, LOCK, PREPARE, PREPARE_DENY_OOM, VALIDATE } from "sherd/core/execution/state-machine";
import type { Node } from "sherd/core/node";
import { coordinatorOf } from "sherd/core/replication/cluster";
import { replaceMethods, type SimHost } from "../node/index.ts";
import type { Random } from "../world/index.ts";
import { NEARLY_FULL_BYTES } from "./disk-faults.ts";
import { drawAwayMs, type Fault, type FaultContext, fault } from "./fault.ts";
import { separate } from "./network-faults.ts";
import { crash } from "./process-faults.ts";

/**
 * The steps of a cross-shard batch. `decide` begins when a shard has voted, and the others when their message is sent.
 */
const STEPS = ["lock", "fetch", "prepare", "decide", "finish"] as const;
type Step = (typeof STEPS)[number];

/** How long a fault waits for its step. */
const WAIT_MS_MAX = 2_000;
/** The fault strikes between 2^-5 and 2^4 ms after the step begins: before, during or after its replication. */
const DELAY_EXPONENTS = [-5, 4] as const;
/** Most faults are short, so that many batches run between them. */
const ABSENCE_MS = [50, 2_000] as const;

/** A shard counts as down after 3 s without a leader, and a proposal times out after 10 s. */
const NO_QUORUM_MS = 4_500;
const STALL_MS = 10_500;

/** `victim` leads `group`. */
type Strike = (context: FaultContext, victim: SimHost, forMs: number, group: GroupId) => void;

/** Only one group fails, as it does in a cluster with more nodes than replicas per group. */
const loseInGroup =
  (lost: "messages" | "appends", extraMs: number): Strike =>
  ({ network, after }, _victim, forMs, group) => {
    if (network.lostInGroup.size > 0) return;
    network.lostInGroup.set(group, lost);
    after(forMs + extraMs, () => network.lostInGroup.delete(group));
  };

export const STRIKES: Readonly<Record<string, Strike>> = {
  crash: (context, victim, forMs) => crash(context, victim, "process", forMs),
  "power failure": (context, victim, forMs) => crash(context, victim, "power", forMs),
  isolation: (context, { name }, forMs) => separate(context, [name], forMs),
  "group without quorum": loseInGroup("messages", NO_QUORUM_MS),
  "stalled replication": loseInGroup("appends", STALL_MS),
  pause(context, { process }, forMs) {
    process?.pause();
    context.after(forMs, () => process?.resume());
  },
  "full disk"(context, { disk }, forMs) {
    disk.capacityBytes = disk.usedBytes() + NEARLY_FULL_BYTES;
    context.after(forMs, () => {
      disk.capacityBytes = Number.POSITIVE_INFINITY;
    });
  },
  /** All nodes write their state, which now may have locks, and then lose power. They must recover it from rows. */
  "flush and power failure"(context, _victim, forMs) {
    for (const host of context.hosts) {
      const { process, store, node } = host;
      const fail = (): unknown => host.process === process && crash(context, host, "power", forMs / 10);
      process?.run(() => {
        store?.flush(() => context.after(0, fail));
        node?.requestIteration();
      });
    }
  },
};

const GROUP_STRIKES = ["group without quorum", "stalled replication"];
const NODE_STRIKES = Object.keys(STRIKES).filter((name) => !GROUP_STRIKES.includes(name));

/** Draws a key of `STRIKES`. The strikes against a group last long, and little else happens meanwhile. */
export const drawStrike = (random: Random, groupProbability: number): string =>
  random.pick(random.chance(groupProbability) ? GROUP_STRIKES : NODE_STRIKES);

/** Faults that are aimed at the two-phase commit of cross-shard batches. */
export const batchFaults: Readonly<Record<string, Fault>> = {
  /** Strikes the coordinator's node, or the leader of the shard that takes part in the step. */
  "at a batch's step": fault<{ step: Step; isCoordinator: boolean; strike: string; forMs: number }>({
    draw: (random, inputs) => ({
      step: random.pick(STEPS),
      isCoordinator: random.chance(0.5),
      strike: drawStrike(random, 0.25),
      forMs: random.chance(0.15) ? drawAwayMs(random, inputs) : random.between(...ABSENCE_MS),
    }),
    inject(context, { step, isCoordinator, strike, forMs }, random) {
      const { hosts, world } = context;
      atNext(context, step, random, (coordinator, shard) => {
        const group = (isCoordinator && coordinator.node && coordinatorOf(coordinator.node.map)) || shard;
        const victim = isCoordinator ? coordinator : hosts.find(({ node }) => node?.replicaOf(group)?.leads === true);
        if (victim === undefined) return;
        world.trace.event(`${strike} of ${victim.name} at ${step} in group ${shard}`);
        world.coverage.count(`fault at ${step}: ${isCoordinator ? "coordinator" : "participant"}`);
        STRIKES[strike]?.(context, victim, forMs, group);
      });
      return true;
    },
  }),
};

/** Calls `strike` shortly after a coordinator has next begun the step. */
function atNext(
  context: FaultContext,
  step: Step,
  random: Random,
  strike: (coordinator: SimHost, group: GroupId) => void,
): void {
  const untilMs = context.world.nowMs + WAIT_MS_MAX;
  let isWaiting = true;
  for (const host of context.hosts) {
    if (host.node === undefined) continue;
    listenersOf(host.node).push((begun, group) => {
      if (!isWaiting || begun !== step || context.world.nowMs > untilMs) return;
      isWaiting = false;
      context.after(2 ** random.between(...DELAY_EXPONENTS), () => strike(host, group));
    });
  }
}

type StepListener = (step: Step, group: GroupId) => void;

const listeners = new WeakMap<Node, StepListener[]>();

/**
 * Returns the listeners to the steps that the node takes as the coordinator. The first call wraps the node's router.
 */
function listenersOf(node: Node): StepListener[] {
  const known = listeners.get(node);
  if (known !== undefined) return known;
  const all: StepListener[] = [];
  listeners.set(node, all);
  const { routing } = node.components;
  const route = routing.route.bind(routing);
  const steps = new Map([
    [LOCK, "lock"],
    [FETCH, "fetch"],
    [VALIDATE, "fetch"],
    [PREPARE, "prepare"],
    [PREPARE_DENY_OOM, "prepare"],
    [FINISH, "finish"],
  ] as const);
  routing.route = (group, request, ...rest) => {
    const step = steps.get(request.spec);
    if (step === undefined || node.replicaOf(coordinatorOf(node.map) ?? group)?.leads !== true)
      return route(group, request, ...rest);
    for (const listener of all) listener(step, group);
    const complete: typeof request.complete = (reply) => {
      if (step === "prepare") for (const listener of all) listener("decide", group);
      request.complete(reply);
    };
    route(group, replaceMethods(request, { complete }), ...rest);
  };
  return all;
}
