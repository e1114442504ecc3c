import { type GroupId, latin1 } from "sherd/core/base";
import type { PeerLinks } from "sherd/core/env";
import { type CommandSpec } from "sherd/core/execution/commands";
import { decodeMessage, type PeerMessage } from "sherd/core/replication/messages";
import type { Replica } from "sherd/core/replication/replica";
import { type Argv, Failure, type Seen } from "../checkers/model/index.ts";
import { Launcher } from "../faults/index.ts";
import { drawEngine, Harness, KIB, type Setup } from "../harness.ts";
import { Appenders, Commits, slotOfTag } from "../lost-quorum/index.ts";
import { withoutHistory } from "../network/index.ts";
import { PlantedException, replaceMethods, type SimHost, type SimProcess } from "../node/index.ts";
import { shardOf } from "../plan.ts";
import type { DriverOptions } from "../run-options.ts";
import { awaitRunners, ProgramRunner } from "../workload/program-runner.ts";
import type { Random, World } from "../world/index.ts";

const PATIENCE = { invariant: "a failed command is contained", msMax: 120_000, pollMs: 100 };
const FAULT_EVERY_MS = [500, 4_000] as const;

/** APPEND fails on the faulty hosts if it has this argument. */
export const POISON = "poison";

/** A cluster of three shards with a planted mistake, its clients, and random faults. */
export class FaultyCluster extends Harness {
  readonly random: Random;
  readonly clients: Appenders;
  /** The shard of the hash tag `a`. */
  readonly group: GroupId;
  /** The hosts on which the mistake occurs, after the command has made its changes. */
  faulty: readonly SimHost[] = [];
  effect: "throw" | "die" = "throw";
  hasRandomFaults = false;
  /** Selects messages that are lost. */
  drops: ((message: PeerMessage, from: string, to: SimHost | undefined) => boolean) | undefined;
  readonly #launcher: Launcher;
  #calls = 0;

  constructor(world: World, { nodes, engine = drawEngine(world), sabotage }: DriverOptions) {
    const random = world.random.stream("failed commands");
    const commits = new Commits(world);
    const rate = random.pick([0, 0.005]);
    const setup: Setup = {
      nodes,
      shards: 3,
      sabotage: {
        ...sabotage,
        commands:
          (commandOf, _wallMs, { process }) =>
          (opcode) => {
            const spec = commandOf(opcode);
            return spec?.name === "append" ? this.#withMistake(spec, process) : spec;
          },
        links: (links, { process }) => this.#withDrops(links, process),
      },
      watch: (name) => commits.watch(name),
      engine,
      network: {
        latencyMs: [0.1, 5],
        lossProbability: rate,
        reorderProbability: rate,
        duplicateProbability: rate,
        lateProbability: rate,
      },
      sizes: {
        log: { directory: "log", segmentBytes: 128 * KIB, frameBytesMax: 64 * KIB, retainedBytesMax: 256 * KIB },
        store: { cacheBytesMax: 256 * KIB },
      },
      engineMs: [0.02, 2],
    };
    super(world, setup, PATIENCE);
    this.random = random;
    this.group = shardOf(this.cluster.plan, slotOfTag("a"));
    this.clients = new Appenders(world, this.hosts);
    this.#launcher = new Launcher(world, this.hosts);
    this.cluster.start();
    this.#scheduleFault();
  }

  #withDrops(links: PeerLinks, { name }: SimProcess): PeerLinks {
    return replaceMethods(links, {
      send: (to, message, ...options) => {
        const receiver = this.hosts.find(({ info }) => info.id === to);
        if (this.drops?.(decodeMessage(withoutHistory(message)), name, receiver) !== true)
          links.send(to, message, ...options);
      },
    });
  }

  #withMistake(spec: CommandSpec, process: SimProcess): CommandSpec {
    const run: CommandSpec["run"] = (context, slot, args) => {
      const reply = (spec.run as NonNullable<CommandSpec["run"]>)(context, slot, args);
      const isFaulty = this.faulty.some(({ name }) => name === process.name);
      if (!isFaulty || !args.some((arg) => latin1(arg) === POISON)) return reply;
      if (this.effect === "throw") throw new PlantedException("planted mistake");
      process.crashAtRequest(1, "process", "");
      process.request("a command");
      return reply;
    };
    return { ...spec, run };
  }

  #scheduleFault(): void {
    const { random } = this;
    this.world.after(random.between(...FAULT_EVERY_MS), () => {
      this.#scheduleFault();
      if (!this.hasRandomFaults) return;
      const [host, other] = [random.pick(this.hosts), random.pick(this.hosts)];
      if (host !== other && random.chance(0.5)) this.cluster.network.cut(host.info.id, other.info.id);
      else host.process?.crashAtRequest(1 + random.below(20), random.pick(["process", "power"] as const), "");
    });
  }

  endRandomFaults(): void {
    this.hasRandomFaults = false;
    for (const { process } of this.hosts) process?.crashAtRequest(Number.POSITIVE_INFINITY, "process", "");
  }

  switchOff(host: SimHost): void {
    host.installed = false;
    host.process?.crash("power");
  }

  switchOn(host: SimHost): void {
    host.installed = true;
    this.#launcher.start(host);
  }

  get running(): SimHost[] {
    return this.hosts.filter(({ installed }) => installed);
  }

  replicaAt({ node }: SimHost): Replica | undefined {
    return node?.replicaOf(this.group);
  }

  /** Sends the commands on a new connection. Returns the last reply, or undefined if the connection breaks. */
  call(host: SimHost, ...commands: readonly Argv[]): Seen | undefined {
    let reply: Seen | undefined;
    this.#calls += 1;
    const runner = new ProgramRunner(
      this.world,
      {
        name: `operator ${this.#calls}`,
        setup: [["select", "0"]],
        *next() {
          reply = (yield { commands })?.[commands.length - 1]?.reply;
        },
      },
      () => [host],
    );
    runner.run(() => runner.disconnect());
    awaitRunners(this.world, [runner]);
    return reply;
  }

  /** Repeats the commands until they succeed. */
  insist(...commands: readonly Argv[]): Seen | undefined {
    let reply: Seen | undefined;
    this.waitUntil(commands.join(" "), () => {
      reply = this.call(this.random.pick(this.running), ...commands);
      return reply !== undefined && !(reply instanceof Failure);
    });
    return reply;
  }
}
