import type { CommandSpec } from "sherd/core/execution/commands";
import {
  EXPORT_ROWS,
  FINISH,
  IMPORT_ROWS,
  IMPORT_ROWS_GROWING,
  LOCK,
  LOCK_CODEC,
  PREPARE,
} from "sherd/core/execution/state-machine";
import type { Node } from "sherd/core/node";
import type { TransferProgress } from "sherd/core/replication/coordinator";
import { replaceMethods } from "../node/index.ts";
import { STRIKES } from "./batch-faults.ts";
import { drawAwayMs, type Fault, fault } from "./fault.ts";

/** The steps of a transfer. `decide` begins when a shard has voted, and the others when their message is sent. */
const STEPS = ["export", "import", "lock", "prepare", "decide", "finish", "cleanup"] as const;
type Step = (typeof STEPS)[number];
const ROLES = ["source", "destination", "coordinator"] as const;
type Role = (typeof ROLES)[number];

/** How long a fault waits for its step. */
const WAIT_MS_MAX = 3_000;
/** The fault strikes between 2^-5 and 2^4 ms after the step begins: before, during or after its replication. */
const DELAY_EXPONENTS = [-5, 4] as const;
const ABSENCE_MS = [50, 2_000] as const;

/** Faults that are aimed at the moves of slots. */
export const moveFaults: Readonly<Record<string, Fault>> = {
  /** Strikes the coordinator's node, or the leader of the source or of the destination. */
  "at a move's step": fault<{ step: Step; role: Role; strike: string; forMs: number }>({
    draw: (random, inputs) => ({
      step: random.pick(STEPS),
      role: random.pick(ROLES),
      strike: random.pick(Object.keys(STRIKES)),
      forMs: random.chance(0.15) ? drawAwayMs(random, inputs) : random.between(...ABSENCE_MS),
    }),
    inject(context, { step, role, strike, forMs }, random) {
      const { hosts, world } = context;
      let untilMs = world.nowMs + WAIT_MS_MAX;
      for (const coordinator of hosts) {
        if (coordinator.node === undefined) continue;
        listenersOf(coordinator.node).push((begun, { from, to }) => {
          if (begun !== step || world.nowMs > untilMs) return;
          untilMs = 0;
          context.after(2 ** random.between(...DELAY_EXPONENTS), () => {
            const group = role === "source" ? (from ?? to) : to;
            const leader = hosts.find(({ node }) => node?.replicaOf(group)?.leads === true);
            const victim = role === "coordinator" ? coordinator : leader;
            if (victim === undefined) return;
            world.trace.event(`${strike} of ${victim.name}, the ${role}, at the ${step} of a move`);
            world.coverage.count(`fault at a move's ${step}: ${role}`);
            STRIKES[strike]?.(context, victim, forMs);
          });
        });
      }
      return true;
    },
  }),
};

type StepListener = (step: Step, transfer: TransferProgress) => void;

const listeners = new WeakMap<Node, StepListener[]>();
const COPY_STEPS: ReadonlyMap<CommandSpec, Step> = new Map([
  [EXPORT_ROWS, "export"],
  [IMPORT_ROWS_GROWING, "import"],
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
  const { requests, coordinator } = node.components;
  const route = requests.route.bind(requests);
  let isHandover = false;
  requests.route = (group, request, ...rest) => {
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
