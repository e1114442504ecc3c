import {
  type GroupId,
  groupId,
  hashSlotOf,
  isInRange,
  LEVEL_NEWEST,
  type Level,
  latin1Bytes,
  SLOT_COUNT,
  type Slot,
  slot,
} from "../../../base/index.ts";
import {
  type CommandSpec,
  commandByName,
  type EventSink,
  errorReply,
  type Reply,
  type SubscriberQuery,
  shardCommandOf,
  TransactionEncoder,
  transactions,
  validateCommand,
} from "../../../execution/commands/index.ts";
import { shown } from "../../../execution/commands/testing/rows.ts";
import { testLua } from "../../../execution/scripting/testing/lua.ts";
import {
  COMMAND_LIMITS,
  EXPORT_ROWS,
  FETCH,
  Opcode,
  type SessionHeader,
  SLOT_LOAD,
  SLOT_STATS,
  VALIDATE,
} from "../../../execution/state-machine/index.ts";
import { type ClusterMap, editMap, layoutOf, type MapEdit, type SlotAssignment } from "../../cluster/index.ts";
import { MOVE_LIMITS, type MoveLimits, type PendingRequest, type Request } from "../../replica/index.ts";
import { Coordinator } from "../coordinator.ts";
import type { CoordinatorDependencies } from "../types.ts";
import { TestShard } from "./shard.ts";

/** A command as its arguments, or a transaction as a list of commands. */
export type Job =
  | readonly string[]
  | { readonly exec: readonly (readonly string[])[]; readonly watched?: Record<string, number> };

export interface Parsed {
  readonly spec: CommandSpec;
  readonly slot: Slot;
  readonly args: readonly Uint8Array[];
}

const ONE_SHARD = (): GroupId => groupId(1);

function parseCommand([name = "", ...rest]: readonly string[]): Omit<Parsed, "slot"> {
  const args = rest.map(latin1Bytes);
  return { spec: shardCommandOf(commandByName(latin1Bytes(name)) as CommandSpec, args), args };
}

/** Returns undefined for a job that a node would reject. */
export function parse(job: Job): Parsed | undefined {
  let command: Omit<Parsed, "slot">;
  if ("exec" in job) {
    const encoder = new TransactionEncoder();
    for (const one of job.exec) {
      const parsed = parse(one);
      if (parsed !== undefined) encoder.add(parsed.spec.opcode, parsed.args, 0);
    }
    const watched = Object.entries(job.watched ?? {}).map(([key, version]) => ({ key: latin1Bytes(key), version }));
    command = { spec: transactions.grow, args: [encoder.finish(watched, 0)] };
  } else command = parseCommand(job);
  const at = validateCommand(command.spec, command.args, ONE_SHARD);
  return typeof at === "number" ? { ...command, slot: at } : undefined;
}

/** A real coordinator and real state machines. The test decides when each message is delivered. */
export class TestCluster {
  readonly clock: { nowMs: number } = { nowMs: 1_000_000 };
  readonly shards: TestShard[];
  /** The time by which the node extends timeouts. */
  pausedMs = 0;
  /** See `ReplicaRequests.hasServedLevel`. */
  hasServedLevel = true;
  /** The coordinator's own group. */
  readonly own: TestShard;
  readonly coordinator: Coordinator;
  map: ClusterMap;
  /** A test may change these before slots move. */
  readonly moveLimits: { -readonly [Name in keyof MoveLimits]: number } = { ...MOVE_LIMITS };
  /** The messages in flight, with the decision's proposal. */
  readonly messages: { readonly group: GroupId; readonly request: Request }[] = [];
  /** These shards answer every message with the error. */
  readonly failures: Map<GroupId, (spec: CommandSpec) => string | undefined> = new Map();
  /** The coordinator records the keyspace events of these classes. */
  readonly events: { -readonly [Name in keyof EventSink]: EventSink[Name] } = {
    classes: "",
    recordsMisses: false,
    send: () => undefined,
  };
  subscribersOf: (query: SubscriberQuery) => number = () => 0;
  readonly #rerouted: PendingRequest[] = [];
  readonly #replica: { term: number };
  #random = 0;

  constructor(
    count: number,
    seedOf: (shard: number) => number = () => 1,
    batchBytesMax: number = 2 ** 28,
    level: Level = LEVEL_NEWEST,
    absentKeysMax?: number,
  ) {
    const groups = Array.from({ length: count }, (_, at) => groupId(at + 1));
    const firstOwnerOf = (at: Slot): GroupId => groupId(1 + Math.floor((hashSlotOf(at) * count) / SLOT_COUNT));
    const first = (shard: number): number => Math.ceil((shard * SLOT_COUNT) / count);
    const shards = groups.map((group) => ({
      group,
      epoch: 1,
      slots: [{ from: first(group - 1), to: first(group) - 1 }],
    }));
    this.map = { version: 0, shards, slotlessShards: [], coordinator: count + 1 } as unknown as ClusterMap;
    const currentMap = (): ClusterMap => this.map;
    this.shards = groups.map(
      (group) => new TestShard(group, firstOwnerOf, this.clock, seedOf(group), this.moveLimits, level),
    );
    const own = new TestShard(groupId(count + 1), ONE_SHARD, this.clock, 1, undefined, level);
    this.own = own;
    const send = (group: GroupId, request: Request): void => void this.messages.push({ group, request });
    const hasServedLevel = (): boolean => this.hasServedLevel;
    const replica = {
      group: own.group,
      leads: true,
      term: 1,
      get stateMachine() {
        return own.machine;
      },
      requests: {
        get hasServedLevel() {
          return hasServedLevel();
        },
        submitWrite: (request: Request) => send(own.group, request),
      },
    };
    this.#replica = replica;
    const now = (): number => this.clock.nowMs;
    const random32 = (): number => (this.#random += 1);
    this.coordinator = new Coordinator({
      clock: { timeMs: () => Math.floor(now()), isFarAhead: () => false },
      env: { ...own.world.env, wallMs: now, monotonicMs: now, random32, requestIteration: () => undefined },
      map: {
        get current() {
          return currentMap();
        },
        shardOf: (at: Slot) => this.shardOf(at).group,
      },
      replicas: new Map([[own.group, replica]]),
      requests: () => ({
        // The tests count and deliver the messages of the protocol, to which the reports of load do not belong.
        route: (...message: Parameters<typeof send>) => (message[1].spec === SLOT_LOAD ? undefined : send(...message)),
        reroute: (_: GroupId, items: PendingRequest[]) => this.#rerouted.unshift(...items),
        retry: () => undefined,
      }),
      scripts: () => ({ lua: testLua, onEffect: () => undefined, events: this.events }),
      subscriberCounter: () => ({
        count: (queries: readonly SubscriberQuery[], done: (counts: number[]) => void) =>
          done(queries.map((query) => this.subscribersOf(query))),
        endCounts: () => {},
      }),
      proposeEdit: (edit: MapEdit, complete: () => void) => {
        this.map = editMap(this.map, edit, this.map.version + 1);
        complete();
      },
      timeouts: { pausedMs: () => this.pausedMs },
      upgrade: {
        isBehindCoordinator: (group: GroupId) => (this.shards[group - 1] ?? own).machine.level < own.machine.level,
      },
      commandLimits: COMMAND_LIMITS,
      batchBytesMax,
      absentKeysMax,
      moveLimits: this.moveLimits,
      warnings: { log: () => undefined },
    } as unknown as CoordinatorDependencies);
    this.runUntilIdle();
  }

  /** The owner according to the map. */
  shardOf(at: Slot): TestShard {
    return this.shards[layoutOf(this.map).find((range) => isInRange(range, at))!.group - 1] as TestShard;
  }

  reshard(target: readonly SlotAssignment[], bytesPerSecond: number = Number.POSITIVE_INFINITY): void {
    const { version } = this.map;
    this.map = editMap(this.map, { expected: version, reshard: { target, bytesPerSecond } }, version + 1);
  }

  /** Lets time pass until the order to move slots has been carried out. */
  finishMoves(): void {
    for (let ticks = 0; this.map.reshard !== undefined; ticks += 1) {
      if (ticks > 100) throw new Error("the slots do not arrive");
      this.clock.nowMs += 100;
      this.coordinator.tick();
      this.runUntilIdle();
    }
  }

  submit(parsed: Parsed, complete: (reply: Reply) => void, sessionHeader?: SessionHeader): void {
    const request = { ...parsed, sessionHeader, redirect: false, allowStale: false, complete };
    this.#rerouted.push({ request, args: parsed.args, arrivedMs: this.clock.nowMs });
  }

  /** Lets the coordinator work until it has sent a message or is idle. */
  work(): void {
    for (let step = 0; step < 3; step += 1) {
      this.coordinator.runIteration();
      for (const { request, args, arrivedMs } of this.#rerouted.splice(0))
        this.coordinator.submit(request, args, arrivedMs);
    }
  }

  /** Delivers one message in flight. */
  deliver(at = 0): void {
    const [{ group, request }] = this.messages.splice(at, 1) as [(typeof this.messages)[number]];
    const shard = this.shards[group - 1] ?? this.own;
    const { spec, args } = request;
    const failure = this.failures.get(group)?.(spec);
    if (failure !== undefined) return request.complete(errorReply(failure, "injected"));
    if (spec === SLOT_STATS) return request.complete(shard.slotStats(request.slot, args));
    if (spec === EXPORT_ROWS) return request.complete(shard.exportRows(args));
    request.complete(
      spec === FETCH || spec === VALIDATE
        ? (shard.read(spec, slot(0), args) as Reply)
        : shard.apply(spec.opcode, slot(0), args),
    );
  }

  /** Runs until no message is in flight, or until the next one is one of `before`. */
  runUntilIdle(before?: CommandSpec): void {
    for (let idle = 0; idle < 3; ) {
      this.work();
      idle = this.messages.length === 0 ? idle + 1 : 0;
      if (this.messages[0]?.request.spec.name === before?.name && before !== undefined) return;
      if (idle === 0) this.deliver();
    }
  }

  /** Another term begins. A decision in flight is lost, and the messages to shards stay in flight. */
  failOver(): void {
    this.#replica.term += 1;
    this.own.term += 1;
    this.coordinator.checkLeadership();
    const at = this.messages.findIndex(({ group }) => group === this.own.group);
    if (at >= 0) this.messages.splice(at, 1)[0]?.request.returnToSender?.();
    this.own.apply(Opcode.time, slot(0), []);
    this.own.restart();
  }

  /** Runs a job on the coordinator. */
  run(job: Job | string, sessionHeader?: SessionHeader): string {
    let reply = "no reply";
    this.submit(
      parse(typeof job === "string" ? job.split(" ") : job) as Parsed,
      (given) => (reply = shown(given)),
      sessionHeader,
    );
    this.runUntilIdle();
    return reply;
  }

  /** Runs a command on the shard of its first key. */
  direct(job: readonly string[] | string, sessionHeader?: SessionHeader): string {
    const { spec, slot: at, args } = parse(typeof job === "string" ? job.split(" ") : job) as Parsed;
    const shard = this.shardOf(at);
    const reply = spec.flags.includes("write")
      ? shard.apply(spec.opcode, at, args, sessionHeader)
      : shard.read(spec, at, args);
    return reply === undefined ? "waits" : shown(reply);
  }
}
