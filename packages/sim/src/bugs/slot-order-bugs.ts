import { hashSlotOf } from "sherd/core/base";
import { keysOf, needsCoordinator, type Reply, slotOfKey } from "sherd/core/execution/commands";
import { InFlightRequest, SEVERAL_SHARDS, ShardOrder, SlotOrder } from "sherd/core/service/connection";
import { replaceMethods, type Sabotage } from "../node/index.ts";
import type { Bug } from "./bug.ts";
import { patched } from "./cross-shard-bugs.ts";

const DELAY_MS = 150;
const ESCALATION_DELAY_MS = 600;

/** Delays all writes to every second shard alike, as a slow link would. */
const slowWrites = (): Sabotage => ({
  node: (node, { world, process }) =>
    replaceMethods(node, {
      execute(request) {
        if (request instanceof InFlightRequest && request.isLogged && request.group % 2 === 1)
          world.after(DELAY_MS, () => process.run(() => node.execute(request)));
        else node.execute(request);
      },
    }),
});

const slowCoordinator = (): Sabotage => ({
  node: (node, { world, process }) =>
    replaceMethods(node, {
      coordinate: (request) => world.after(DELAY_MS, () => process.run(() => node.coordinate(request))),
    }),
});

/** Delays the escalations of writes, so that a node learns a slot's new shard before the old one has replied. */
const lateEscalations = (): Sabotage => ({
  node: (node, { world, process }) =>
    replaceMethods(node, {
      execute(request) {
        if (!(request instanceof InFlightRequest) || !request.isLogged || request.slots === undefined)
          return node.execute(request);
        const complete = (reply: Reply): void => {
          if (!needsCoordinator(reply)) return request.complete(reply);
          world.after(ESCALATION_DELAY_MS, () => process.run(() => request.complete(reply)));
        };
        node.execute(replaceMethods(request, { complete }));
      },
    }),
});

/** Retries some reads after the later ones have been answered, as a change of leader would. */
const retriedReads = (): Sabotage => ({
  node(node, { world, process }) {
    const random = world.random.stream("retried reads");
    return replaceMethods(node, {
      execute(request) {
        if (!(request instanceof InFlightRequest) || request.isLogged || random.chance(0.7))
          return node.execute(request);
        world.after(DELAY_MS, () =>
          process.run(() => {
            request.retried();
            node.execute(request);
          }),
        );
      },
    });
  },
});

/** `SlotOrder` counts a request that has joined others, or was escalated, with these fields instead. */
const miscounted = (fields: (request: InFlightRequest) => Partial<InFlightRequest>): Sabotage =>
  patched(SlotOrder, (original) => ({
    count(request, sign) {
      original.count.call(this, request.hasJoined ? replaceMethods(request, fields(request)) : request, sign);
    },
  }));

const readReleasesSlotsEarly = (): Sabotage =>
  patched(ShardOrder, (original) => {
    const released = new WeakSet<InFlightRequest>();
    return {
      completed(request) {
        original.completed.call(this, request);
        if (!released.has(request)) original.encoded.call(this, request);
        released.add(request);
      },
      encoded() {},
    };
  });

const ignoresMoves = (): Sabotage => ({
  patch() {
    const original = Object.getOwnPropertyDescriptor(ShardOrder.prototype, "isIdle") as PropertyDescriptor;
    Object.defineProperty(ShardOrder.prototype, "isIdle", {
      get(this: ShardOrder) {
        return this.inFlight === 0 || this.changesMode({ slots: undefined });
      },
    });
    return () => void Object.defineProperty(ShardOrder.prototype, "isIdle", original);
  },
});

const BY_SLOT = {
  profile: "transactions",
  workloads: ["order-modes"],
  startsNew: true,
  breaks: "strict serializability",
} as const;

/** Bugs in `ordered-pipelines slot`. */
export const slotOrderBugs: readonly Bug[] = [
  {
    ...BY_SLOT,
    name: "slot-order-overtakes-write",
    what: "a transaction does not wait for an earlier write to its slot, which the shard may still escalate",
    make: () =>
      patched(SlotOrder, (original) => ({
        conflicts(request) {
          return !(request.isWrite && request.spec.name === "exec") && original.conflicts.call(this, request);
        },
      })),
  },
  {
    ...BY_SLOT,
    name: "slot-order-omits-further-slots",
    what: "a request that joins others at the coordinator brings only the slot of its first key",
    make: () => miscounted(({ slot, slots = [] }) => ({ slots: typeof slots === "number" ? slots : hashSlotOf(slot) })),
    timing: slowCoordinator,
  },
  {
    ...BY_SLOT,
    name: "slot-order-omits-shard",
    what: "later requests to a shard overtake one that has gone to the coordinator, if they use other slots",
    make: () => miscounted(() => ({ ownGroup: SEVERAL_SHARDS })),
    timing: slowCoordinator,
  },
  {
    ...BY_SLOT,
    name: "slot-order-omits-watched-keys",
    what: "the slots of an EXEC leave out those of its watched keys",
    make: () =>
      patched(SlotOrder, (original) => ({
        slotsOf(request) {
          const [slots, commands] = [original.slotsOf.call(this, request), request.spec.commandsIn?.(request.args)];
          if (typeof slots === "number" || commands === undefined) return slots;
          return [...commands].flatMap(({ spec, args }) => keysOf(spec, args).map((key) => slotOfKey(key)));
        },
      })),
    timing: slowWrites,
  },
  {
    ...BY_SLOT,
    name: "slot-order-trusts-script",
    what: "a script is taken to use only the slots of its declared keys",
    make: () =>
      patched(SlotOrder, (original) => ({
        slotsOf(request) {
          if (!request.mayCallCommands) return original.slotsOf.call(this, request);
          return keysOf(request.spec, request.args).map((key) => slotOfKey(key));
        },
      })),
    timing: slowWrites,
  },
  {
    ...BY_SLOT,
    name: "slot-order-forgets-answered-read",
    what: "a read releases its slots when it has a reply, although it may still be repeated",
    make: readReleasesSlotsEarly,
    timing: retriedReads,
  },
  {
    ...BY_SLOT,
    name: "slot-order-ignores-move",
    what: "a request goes to its slot's new shard while the old shard may still escalate earlier ones",
    make: ignoresMoves,
    timing: lateEscalations,
    profile: "moves",
    breaks: ["strict serializability", "every write to a moving slot takes effect once"],
  },
  {
    ...BY_SLOT,
    name: "slot-order-changes-in-flight",
    what: "a connection changes its mode while requests of the old mode are in flight",
    make: () => patched(ShardOrder, () => ({ changesMode: () => false })),
    timing: slowWrites,
  },
];
