import { type GroupId, type Slot, slot, withDatabaseNumber, withMultiSlotFlag } from "sherd/core/base";
import type { CommandSpec } from "sherd/core/execution/commands";
import {
  CLEAR_KEYS,
  EXPORT_ROWS,
  FINISH,
  IMPORT_ROWS,
  IMPORT_ROWS_DENY_OOM,
  LOCK,
  LOCK_CODEC,
  PREPARE,
  SWAP,
} from "sherd/core/execution/state-machine";
import type { Node } from "sherd/core/node";
import { coordinatorOf } from "sherd/core/replication/cluster";
import type { TransferProgress } from "sherd/core/replication/coordinator";
import { replaceMethods, type SimHost } from "../node/index.ts";
import type { Random } from "../world/index.ts";
import { drawStrike, STRIKES } from "./batch-faults.ts";
import { drawAwayMs, type Fault, type FaultContext, fault } from "./fault.ts";

/** The steps of a transfer. `decide` begins when a shard has voted, and the others when their message is sent. */
const STEPS = ["export", "import", "lock", "prepare", "decide", "finish", "cleanup"] as const;
type Step = (typeof STEPS)[number];
const ROLES = ["source", "destination", "coordinator"] as const;
type Role = (typeof ROLES)[number];

/** How long a fault waits for its step. */
const WAIT_MS_MAX = 3_000;
/** The fault strikes between 2^-5 and 2^4 ms after the step begins: before, during or after its replication. */
const DELAY_EXPONENTS = [-5, 4] as const;
/** The databases of the fuzzing clients, and that of the markers in `workload/moving-keys.ts`. */
const CLEARED_DATABASES = [1, 2, 3, 15] as const;
const ABSENCE_MS = [50, 2_000] as const;

/** Faults that are aimed at the moves of slots. */
export const moveFaults: Readonly<Record<string, Fault>> = {
  /** Strikes the coordinator's node, or the leader of the source or of the destination. */
  "at a move's step": fault<{ step: Step; role: Role; strike: string; forMs: number }>({
    draw: (random, inputs) => ({
      step: random.pick(STEPS),
      role: random.pick(ROLES),
      strike: drawStrike(random, 0.06),
      forMs: random.chance(0.15) ? drawAwayMs(random, inputs) : random.between(...ABSENCE_MS),
    }),
    inject(context, { step, role, strike, forMs }, random) {
      atNext(context, step, random, (coordinator, transfer) => {
        const group =
          role === "coordinator" ? coordinator.node && coordinatorOf(coordinator.node.map) : groupOf(transfer, role);
        const victim = group && leaderOf(context, group);
        if (!group || !victim) return;
        context.world.trace.event(`${strike} of ${victim.name}, the ${role}, at the ${step} of a move`);
        context.world.coverage.count(`fault at a move's ${step}: ${role}`);
        STRIKES[strike]?.(context, victim, forMs, group);
      });
      return true;
    },
  }),

  /** Clears or swaps databases in one shard only, as the cluster port does. No client models these databases. */
  "flush during a move": fault<{ step: Step; role: Role; swaps: boolean }>({
    draw: (random) => ({
      step: random.pick(["import", "lock", "lock", "cleanup"]),
      role: random.pick(["source", "destination", "destination"]),
      swaps: random.chance(0.3),
    }),
    inject(context, { step, role, swaps }, random) {
      atNext(context, step, random, (_coordinator, transfer) => {
        const group = groupOf(transfer, role);
        const { process, node } = leaderOf(context, group) ?? {};
        const send = (spec: CommandSpec, at: Slot, args: Uint8Array[]): void =>
          node?.components.routing.route(
            group,
            { spec, args, slot: at, redirect: false, allowStale: false, complete() {} },
            args,
          );
        context.world.trace.event(
          `${swaps ? "swap" : "flush"} of shard ${group}, the ${role}, at the ${step} of a move`,
        );
        context.world.coverage.count(`${swaps ? "swap" : "flush"} during a move: ${role}`);
        process?.run(() => {
          if (swaps) send(SWAP, slot(0), [Uint8Array.of(1, 2)]);
          else
            for (const database of CLEARED_DATABASES)
              send(CLEAR_KEYS, withMultiSlotFlag(withDatabaseNumber(database, slot(0))), []);
          node?.requestIteration();
        });
      });
      return true;
    },
  }),
};

const groupOf = ({ from, to }: TransferProgress, role: Role): GroupId => (role === "source" ? (from ?? to) : to);

const leaderOf = ({ hosts }: FaultContext, group: GroupId): SimHost | undefined =>
  hosts.find(({ node }) => node?.replicaOf(group)?.leads === true);

/** Calls `strike` shortly after a coordinator has next begun the step. */
function atNext(
  context: FaultContext,
  step: Step,
  random: Random,
  strike: (coordinator: SimHost, transfer: TransferProgress) => void,
): void {
  const { hosts, world } = context;
  const untilMs = world.nowMs + WAIT_MS_MAX;
  let isWaiting = true;
  for (const host of hosts) {
    if (host.node === undefined) continue;
    listenersOf(host.node).push((begun, transfer) => {
      if (!isWaiting || begun !== step || world.nowMs > untilMs) return;
      isWaiting = false;
      context.after(2 ** random.between(...DELAY_EXPONENTS), () => strike(host, transfer));
    });
  }
}

type StepListener = (step: Step, transfer: TransferProgress) => void;

const listeners = new WeakMap<Node, StepListener[]>();
const COPY_STEPS: ReadonlyMap<CommandSpec, Step> = new Map([
  [EXPORT_ROWS, "export"],
  [IMPORT_ROWS_DENY_OOM, "import"],
  [IMPORT_ROWS, "cleanup"],
]);
const HANDOVER_STEPS: ReadonlyMap<CommandSpec, Step> = new Map([
  [LOCK, "lock"],
  [PREPARE, "prepare"],
  [FINISH, "finish"],
]);

/** Returns the listeners to the steps of the transfers that the node runs. The first call wraps the node's router. */
function listenersOf(node: Node): StepListener[] {
  const known = listeners.get(node);
  if (known !== undefined) return known;
  const all: StepListener[] = [];
  listeners.set(node, all);
  const { routing, coordinator } = node.components;
  const route = routing.route.bind(routing);
  let isHandover = false;
  routing.route = (group, request, ...rest) => {
    const { spec, args } = request;
    const { transfer } = coordinator;
    if (spec === LOCK) isHandover = LOCK_CODEC.decode(args[0] as Uint8Array).range !== undefined;
    const step = COPY_STEPS.get(spec) ?? (isHandover ? HANDOVER_STEPS.get(spec) : undefined);
    if (spec === FINISH) isHandover = false;
    if (step === undefined || transfer === undefined) return route(group, request, ...rest);
    for (const listener of all) listener(step, transfer);
    const complete: typeof request.complete = (reply) => {
      if (step === "prepare") for (const listener of all) listener("decide", transfer);
      request.complete(reply);
    };
    route(group, replaceMethods(request, { complete }), ...rest);
  };
  return all;
}
