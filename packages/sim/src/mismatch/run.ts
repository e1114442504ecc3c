import { groupId, latin1, latin1Bytes, utf8 } from "sherd/core/base";
import type { Engine } from "sherd/core/env";
import { type CommandSpec, commandByName, type Reply } from "sherd/core/execution/commands";
import type { CheckProgress } from "sherd/core/execution/state-machine";
import type { Node } from "sherd/core/node";
import { comparisonOf, type Mismatch, requestCheck } from "sherd/core/replication/cluster";
import type { Replica } from "sherd/core/replication/replica";
import { drawEngine, Harness, KIB, type Setup } from "../harness.ts";
import { reliableNetwork } from "../network/index.ts";
import { NO_CHECKS, replaceMethods, type SimHost } from "../node/index.ts";
import type { DriverOptions } from "../run-options.ts";
import { slotOf } from "../workload/index.ts";
import { type Random, Violation, type World } from "../world/index.ts";

const SHARD = groupId(1);
const PATIENCE = { msMax: 60_000, pollMs: 20 };

export const replicaOn = (host: SimHost): Replica | undefined => host.node?.replicaOf(SHARD);

export function expectEqual(invariant: string, found: unknown, expected: unknown): void {
  const [one, other] = [JSON.stringify(found), JSON.stringify(expected)];
  if (one !== other) throw new Violation(invariant, `${one} instead of ${other}`);
}

/** A cluster with one shard of several ranges. Background checks are off until `setInterval` is called. */
export class MismatchRun extends Harness {
  readonly random: Random = this.world.random.stream("mismatch");
  /** By the node's name, what it takes a command's last argument for if that is "25". */
  readonly mistakes: Map<string, string> = new Map();
  /** The nodes that flip a bit when they next write the key "flipped" to their engine. */
  readonly flipsBit: Set<string> = new Set();
  operations = 0;

  constructor(world: World, { engine = drawEngine(world), sabotage }: DriverOptions, nodes: number) {
    const setup: Setup = {
      nodes,
      watch: () => NO_CHECKS,
      mayDiffer: true,
      comparison: {
        rangeBytes: 16 * KIB,
        pauseMs: 300,
        intervalMs: 0,
        startDelayMs: 0,
        missingMs: 1_000,
        answerMs: 2_000,
      },
      network: reliableNetwork(0.1, 3),
      diskWriteMs: [0.1, 1],
      engine,
      sabotage: {
        ...sabotage,
        engine: (opened, { process }) => this.#withFlippedBits(opened, process.name),
        commands:
          (commandOf, _, { process }) =>
          (opcode) =>
            this.#plant(commandOf(opcode), process.name),
      },
    };
    super(world, setup, PATIENCE);
    this.cluster.start();
    this.runFor(3_000);
    for (let at = 0; at < 30; at += 1) this.send("set", `key${this.random.u32()}`, "value");
  }

  #plant(spec: CommandSpec | undefined, node: string): CommandSpec | undefined {
    const run = spec?.run;
    if (spec === undefined || run === undefined) return spec;
    return {
      ...spec,
      run: (context, slot, args) => {
        const wrong = latin1(args.at(-1) ?? new Uint8Array(0)) === "25" ? this.mistakes.get(node) : undefined;
        return run(context, slot, wrong === undefined ? args : args.with(-1, latin1Bytes(wrong)));
      },
    };
  }

  #withFlippedBits(engine: Engine, node: string): Engine {
    const flips = (key: Uint8Array): boolean => latin1(key).endsWith("flipped") && this.flipsBit.delete(node);
    return replaceMethods(engine, {
      batch() {
        const batch = engine.batch();
        return replaceMethods(batch, {
          put: (key, value) => batch.put(key, flips(key) ? value.with(-5, (value.at(-5) as number) ^ 1) : value),
        });
      },
    });
  }

  get leader(): SimHost {
    return this.leaderOf(SHARD);
  }

  get followers(): [SimHost, SimHost, ...SimHost[]] {
    return this.others(this.leader) as [SimHost, SimHost];
  }

  get progress(): CheckProgress {
    return replicaOn(this.leader)?.stateMachine.comparison?.progress as CheckProgress;
  }

  get mismatches(): readonly Mismatch[] {
    return comparisonOf((this.leader.node as Node).map).mismatches;
  }

  /** Makes a request on a node, and fails the run unless it succeeds. */
  ask(request: (node: Node, complete: (reply: Reply) => void) => void, host: SimHost = this.leader): Reply {
    const replies: Reply[] = [];
    this.operations += 1;
    host.process?.run(() => request(host.node as Node, (reply) => void replies.push(reply)));
    this.waitUntil("every request gets a reply", () => replies.length > 0);
    if (replies[0]?.type === "error") throw new Violation("the cluster serves", replies[0].text);
    return replies[0] as Reply;
  }

  send(...words: readonly string[]): void {
    this.#execute(this.leader, false, words);
  }

  /** Returns what each running node has in its own replica. */
  readEach(...words: readonly string[]): string[] {
    this.runFor(500);
    const replies = this.hosts.filter(({ node }) => node).map((host) => this.#execute(host, true, words));
    return replies.map((reply) => (reply.type === "bulk" ? latin1(reply.bytes) : reply.type));
  }

  #execute(host: SimHost, allowStale: boolean, [name = "", ...args]: readonly string[]): Reply {
    const spec = commandByName(latin1Bytes(name)) as CommandSpec;
    const request = { spec, args: args.map(latin1Bytes), slot: slotOf(args[0] as string), redirect: false, allowStale };
    return this.ask((node, complete) => node.execute({ ...request, complete }), host);
  }

  setInterval(replicaCheckInterval: number): void {
    this.ask((node, complete) => node.changeSettings({ replicaCheckInterval }, complete));
  }

  /** Requests a check, and returns its result. */
  verify(): CheckProgress {
    const before = this.progress.endedRequest;
    this.ask((node, complete) => node.changeComparison(requestCheck(0), complete));
    this.waitUntil("a requested check ends", () => this.progress.endedRequest > before);
    return this.progress;
  }

  savedValues(host: SimHost): unknown[] {
    const file = this.mismatches.at(-1)?.file ?? "";
    const text = host.disk.has(file) ? utf8(host.disk.bytes(file)) : "";
    return text
      .split("\n")
      .slice(0, -1)
      .map((line) => (JSON.parse(line) as { value: unknown }).value);
  }

  awaitHealthy(): void {
    const isHealthy = (host: SimHost): boolean =>
      host.node?.inspect().problems.every(({ kind }) => kind === "replica-mismatch") === true &&
      replicaOn(host)?.stateMachine.applied.confState.voters.length === this.hosts.length;
    this.waitUntil("all replicas serve again", () => this.hosts.every(isHealthy));
  }

  /** Makes a restart begin from the rows, instead of replaying the log. */
  flush(): void {
    this.runFor(100);
    for (const { process, store } of this.hosts) process?.run(() => store?.flushToTables(() => {}));
    this.runFor(100);
  }

  restart(...hosts: readonly SimHost[]): void {
    for (const host of hosts) host.process?.crash("power");
    for (const host of hosts) host.start();
  }
}
