import { type GroupId, slot } from "sherd/core/base";
import { encodeFence, SET_FENCE } from "sherd/core/execution/commands";
import { ShardStateMachine } from "sherd/core/execution/state-machine";
import type { Node } from "sherd/core/node";
import { type Argv, Failure, showReply } from "../checkers/model/index.ts";
import { Harness, KIB, RECOVERS } from "../harness.ts";
import { reliableNetwork } from "../network/index.ts";
import type { SimHost } from "../node/index.ts";
import type { DriverOptions } from "../run-options.ts";
import type { Program } from "../transactions/index.ts";
import { awaitRunners, ProgramRunner } from "../workload/program-runner.ts";
import { type Random, Violation, type World } from "../world/index.ts";
import { playDemotions } from "./demotion.ts";
import { LoadReaders, PARTIAL_KEYS } from "./load-readers.ts";
import { playOpenings } from "./opening.ts";
import type { Stage } from "./stage.ts";

export const FENCE = "fence";

const ROUNDS = 3;
const WRITERS = 4;
const PATIENCE = { invariant: RECOVERS, msMax: 120_000 };
/** A fault lasts up to 4 s, and an election may follow it. */
const SETTLE_MS = 8_000;
/** The second byte of a Raft message is its type. */
const MSG_APPEND = 3;
const REPORTS_MAX = 240;
const WRITE_IF_PERMITTED = "if redis.call('get', KEYS[2]) then redis.call('set', KEYS[1], KEYS[1]) end";
const HOLDS = "no write is acknowledged beyond the fence";
const LIFTED = "a lifted fence refuses no write";
/** These connections pass their node's check, like the clients of a node with an old cluster map. */
const SETUP = [
  ["sherd.standby", "writer"],
  ["sherd.option", "atomic-multi-key-commands", "yes"],
];

/** Returns the number of checked replies. Throws a `Violation` if an invariant is broken. */
export function playFence(world: World, options: DriverOptions): number {
  const run = new Run(world, options);
  const { prototype } = ShardStateMachine;
  const apply = Reflect.get(prototype, "apply");
  prototype.apply = function (...args) {
    const result = apply.apply(this, args);
    run.onApplied(this);
    return result;
  };
  try {
    return run.play();
  } finally {
    prototype.apply = apply;
  }
}

/** Every write adds new keys, so the number of keys shows a write even if its reply is lost. */
class Run extends Harness {
  readonly #random: Random = this.world.random.stream(FENCE);
  /** Each shard's number of keys after each entry, by index. */
  readonly #keyCounts: Map<GroupId, Map<number, number>> = new Map();
  /** Each change of the phase creates a new object. */
  #phase: { readonly name: "open" | "changing" | "fenced" | "over" } = { name: "open" };
  #writes = 0;
  #checked = 0;

  constructor(world: World, { sabotage = {} }: DriverOptions) {
    super(world, { shards: 2, sabotage, network: reliableNetwork(0.1, 10), diskWriteMs: [0.1, 10] }, PATIENCE);
  }

  onApplied(machine: ShardStateMachine): void {
    const replicas = this.hosts.flatMap(({ node }) => [...(node?.replicas() ?? [])]);
    const group = replicas.find(({ stateMachine }) => stateMachine === machine)?.group;
    if (group === undefined || machine.applied.commandsApplied > 0) return;
    const counts = this.#keyCounts.get(group) ?? new Map<number, number>();
    counts.set(machine.applied.index, machine.keyspace.keys);
    this.#keyCounts.set(group, counts);
  }

  play(): number {
    this.cluster.start();
    this.runFor(5_000);
    const writers = Array.from({ length: WRITERS }, (_, at) => this.#startWriter(`writer-${at}`));
    for (let round = 0; round < ROUNDS; round += 1) this.#playRound(round);
    this.#awaitChecks();
    this.#phase = { name: "over" };
    awaitRunners(this.world, writers);
    this.#interruptLift();
    const checked = this.#checked + this.#playLoads() + playOpenings(this.#stage);
    playDemotions(this.#stage);
    return checked;
  }

  get #stage(): Stage {
    return {
      world: this.world,
      random: this.#random,
      hosts: this.hosts,
      ask: (command, setup) => this.#ask(command, setup),
      injectFault: () => this.#injectFault(),
      settle: () => this.runFor(SETTLE_MS),
      restartAll: () => this.#restartAll(),
      waitFor: (what, isReached) => this.waitUntil(what, isReached),
    };
  }

  /** Only the first step of `CONFIG SET read-only no` happens. */
  #interruptLift(): void {
    this.#ask(["sherd.standby", "fence"]);
    let isEdited = false;
    const edit = (): void => {
      if (isEdited) return;
      const { process, node } = this.#random.pick(this.hosts);
      process?.run(() => {
        node?.components.mapChanges.edit(
          (map) => (isEdited ? undefined : { expected: map.version, settings: { readOnly: false }, standby: null }),
          (reply) => {
            isEdited ||= reply.type !== "error";
          },
        );
        node?.requestIteration();
      });
      this.world.after(1_000, edit);
    };
    edit();
    this.waitUntil("the edit of the map", () => isEdited);
    this.#ask(["set", "after the lift", "v"]);
  }

  /** Returns the number of checked reads. Keys move during the second load, and all nodes restart during the last. */
  #playLoads(): number {
    const readers = new LoadReaders(this.world, this.hosts);
    for (let round = 0; round < ROUNDS; round += 1) {
      const releaseMaps = this.#delayMaps();
      this.world.after(this.#random.between(0, 250), () => this.#injectFault());
      if (round === 0) this.#ask(["sherd.standby", "begin"]);
      this.#ask(["sherd.standby", "report", "0"]);
      // A late duplicate of this command must not write after the load, so the round's permit is deleted with the keys.
      const permit = `permit:${round}`;
      this.#ask(["set", permit, "v"]);
      for (const key of PARTIAL_KEYS) this.#ask(["eval", WRITE_IF_PERMITTED, "2", key, permit]);
      if (round === 1) this.#ask(["cluster", "reshard", "3"]);
      if (round === ROUNDS - 1) this.#restartAll();
      this.runFor(500);
      this.#injectFault();
      this.#ask(["del", permit, ...PARTIAL_KEYS]);
      releaseMaps();
      const wanted = readers.served + 30;
      for (let reports = 0; readers.served < wanted; reports += 1) {
        if (reports === REPORTS_MAX) throw new Violation(RECOVERS, "reads still fail after the load");
        this.#ask(["sherd.standby", "report", "1"]);
        this.runFor(500);
      }
    }
    readers.isOver = true;
    awaitRunners(this.world, readers.runners);
    return readers.served;
  }

  /** A node gets neither maps nor entries for a while, or until the returned function is called. */
  #delayMaps(): () => void {
    const {
      raft,
      components: { map },
    } = this.#liveHost().node as Node;
    const [update, step] = [map.update.bind(map), raft.step.bind(raft)];
    let isDelayed = true;
    map.update = (newer) => (isDelayed ? undefined : update(newer));
    raft.step = (group, message) => (isDelayed && message[1] === MSG_APPEND ? undefined : step(group, message));
    const release = (): void => {
      isDelayed = false;
    };
    this.world.after(3_000, release);
    return release;
  }

  /** Slots move behind the first fence, and during the second. The shard that they leave then misses the lift. */
  #playRound(round: number): void {
    this.#awaitChecks();
    const isMoving = round === 1;
    if (isMoving) this.#ask(["cluster", "reshard", "2"]);
    const oldVersion = this.#liveHost().node?.map.version ?? 0;
    const positions = this.#change(["sherd.standby", "fence"], "fenced") as unknown[];
    // The indexes are read at different times, so moving keys may be counted twice or not at all.
    const keysAtFence = isMoving ? Number(this.#ask(["dbsize"])) : undefined;
    this.#awaitChecks();
    this.#sendDelayedLift(oldVersion - 1);
    if (round === 0) this.#ask(["cluster", "reshard", "3"]);
    this.#injectFault();
    this.waitUntil("the end of the moves", () =>
      this.hosts.every(({ node }) => node !== undefined && node.map.reshard === undefined),
    );
    if (round === ROUNDS - 1) this.#restartAll();
    this.#awaitChecks();
    const [before, after] = [keysAtFence ?? this.#keysAt(positions.map(Number)), Number(this.#ask(["dbsize"]))];
    if (before !== after) throw new Violation(HOLDS, `${before} keys at [${positions.join()}], and ${after} later`);
    this.#change(
      this.#random.pick([
        ["config", "set", "read-only", "no"],
        ["sherd.standby", "begin"],
      ]),
      "open",
    );
  }

  #keysAt(positions: readonly number[]): number {
    let keys = 0;
    for (let at = 0; at < positions.length; at += 2) {
      const [group, index] = positions.slice(at) as [GroupId, number];
      const counts = [...(this.#keyCounts.get(group) ?? [])].sort(([one], [other]) => one - other);
      keys += counts.findLast(([applied]) => applied <= index)?.[1] ?? 0;
    }
    return keys;
  }

  #change(command: Argv, name: "open" | "fenced"): unknown {
    this.#phase = { name: "changing" };
    this.world.after(this.#random.between(0, 250), () => this.#injectFault());
    const reply = this.#ask(command);
    this.#phase = { name };
    return reply;
  }

  #sendDelayedLift(version: number): void {
    const { process, node } = this.#liveHost();
    const args = [encodeFence({ version, isFenced: false })];
    process?.run(() => {
      node?.coordinate({ spec: SET_FENCE, args, slot: slot(0), redirect: false, allowStale: false, complete() {} });
      node?.requestIteration();
    });
  }

  #injectFault(): void {
    const { network, hosts } = this.cluster;
    const host = this.#random.pick(hosts);
    const { process, info } = host;
    const kind = this.#random.pick(["crash", "pause", "isolate", "slow"] as const);
    if (process === undefined || !process.alive || process.paused) return;
    this.world.trace.event(`fault: ${kind} ${host.name}`);
    if (kind === "crash") process.crash("power");
    if (kind === "pause") process.pause();
    if (kind === "isolate") this.isolate(host);
    if (kind === "slow") for (const other of this.others(host)) network.slow(info.id, other.info.id, 150, KIB);
    this.world.after(this.#random.between(200, 4_000), () => {
      network.heal();
      if (process.alive && process.paused) process.resume();
      if (!host.alive) host.start();
    });
  }

  /** After a flush, a node must find the fence in its rows. */
  #restartAll(): void {
    this.#ask(["sherd.snapshot", "open"]);
    this.runFor(500);
    for (const host of this.hosts) {
      host.process?.crash("power");
      host.start();
    }
  }

  #startWriter(name: string): ProgramRunner {
    const runner = new ProgramRunner(this.world, { name, setup: SETUP, next: () => this.#write() }, () => this.hosts);
    const again = (): void => {
      if (this.#phase.name !== "over") runner.run(() => this.world.after(this.#random.between(0, 40), again));
    };
    again();
    return runner;
  }

  *#write(): Program {
    this.#writes += 1;
    const [one, other] = [`one:${this.#random.below(2 ** 30)}`, `other:${this.#random.below(2 ** 30)}`];
    const commands = this.#random.pick<Argv[]>([
      [["set", one, "v"]],
      [["rpush", one, "v"]],
      [["mset", one, "v", other, "v"]],
      [["multi"], ["incr", one], ["incr", other], ["exec"]],
      [["eval", "return redis.call('incr', ARGV[1])", "1", one, other]],
    ]);
    const phase = this.#phase;
    const received = (yield { commands })?.[commands.length - 1];
    if (received === undefined || phase !== this.#phase || phase.name === "changing") return;
    const { reply } = received;
    const isRefused = reply instanceof Failure;
    if (isRefused && !showReply(reply).includes("READONLY")) return;
    if (isRefused !== (phase.name === "fenced"))
      throw new Violation(isRefused ? LIFTED : HOLDS, `${commands.join("; ")} got ${showReply(reply)}`);
    this.#checked += 1;
  }

  #ask(command: Argv, setup: readonly Argv[] = SETUP): unknown {
    return this.repeatUntilDone(`operator-${this.#writes}`, setup, [command]);
  }

  #liveHost(): SimHost {
    const isLive = ({ node }: SimHost): boolean => node !== undefined;
    this.waitUntil("a node", () => this.hosts.some(isLive));
    return this.#random.pick(this.hosts.filter(isLive));
  }

  #awaitChecks(): void {
    const wanted = this.#checked + 30;
    this.waitUntil(`replies while ${this.#phase.name}`, () => this.#checked >= wanted);
  }
}
