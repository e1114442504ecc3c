import { hashTagOfSlot, SLOT_COUNT, type Slot, utf8Bytes } from "sherd/core/base";
import { slotOfKey } from "sherd/core/execution/commands";
import type { SimHost } from "../node/index.ts";
import {
  BlobWorkloads,
  OrderModes,
  type TransactionClient,
  TransactionWorkloads,
  type WorkloadOptions,
} from "../transactions/index.ts";
import type { Random, World } from "../world/index.ts";
import { changeOrderModes } from "./order-operator.ts";
import { awaitRunners, ProgramRunner } from "./program-runner.ts";
import type { Recorder } from "./recorder.ts";

/** The clients of `OrderModes` use this many slots, evenly spaced, so that some of them share a shard. */
const ORDERED_SLOTS = 6;

export interface TransactionOptions {
  readonly hosts: readonly SimHost[];
  readonly recorder: Recorder;
  /** The run has tiny limits for commands. */
  readonly isLimited: boolean;
  readonly isFaultFree: boolean;
  /** A client suspends and resumes expiry. */
  readonly hasMigrations: boolean;
  /** Some clients check that KEYS sees one moment. */
  readonly hasTokens: boolean;
  /** Some clients send deep, mixed pipelines. */
  readonly hasPipelines: boolean;
  /** Further clients send pipelines in each mode of `ordered-pipelines`, and an operator changes that setting. */
  readonly hasOrderModes: boolean;
  readonly hasMoves: boolean;
  /** Some clients use JSON documents and Bloom filters. */
  readonly hasBlobs: boolean;
  /** Only the clients of `hasTokens`, `hasPipelines`, `hasOrderModes` and `hasBlobs` run, so that they send more. */
  readonly omitsOthers: boolean;
  /** The slot that moves most often, if there is one. */
  readonly movingSlot: Slot | undefined;
}

function orderModesOf(random: Random, shared: WorkloadOptions, options: TransactionOptions): OrderModes {
  const { hosts, hasMoves, movingSlot } = options;
  const tags = Array.from({ length: ORDERED_SLOTS }, (_, at) =>
    hashTagOfSlot(((movingSlot ?? 0) + Math.floor((at * SLOT_COUNT) / ORDERED_SLOTS)) % SLOT_COUNT).slice(1, -1),
  );
  const shardOf = (tag: string): number | undefined =>
    hosts.find(({ node }) => node !== undefined)?.node?.shardOf(slotOfKey(utf8Bytes(tag)));
  return new OrderModes(random, shared, tags, hasMoves ? () => undefined : shardOf);
}

/** Runs the workloads of `transactions/` on simulated connections, from the moment at which there is a coordinator. */
export class TransactionClients {
  /** The pieces of work that the clients have ended. */
  completed = 0;
  readonly #world: World;
  readonly #options: TransactionOptions;
  readonly #workloads: TransactionWorkloads;
  readonly #blobs: BlobWorkloads | undefined;
  readonly #orderModes: OrderModes | undefined;
  readonly #runners: readonly ProgramRunner[];
  readonly #thinkMs: number;
  #hosts: readonly SimHost[];
  #isStopped = false;
  #onLibrary: (() => void) | undefined;

  constructor(world: World, options: TransactionOptions) {
    const random = world.random.stream("transactions");
    this.#world = world;
    this.#options = options;
    this.#hosts = options.hosts;
    this.#thinkMs = random.pick([10, 40, 150]);
    const shared: WorkloadOptions = {
      moment: () => world.moment(),
      count: (what) => world.coverage.count(what),
      lowerings: () => world.coverage.of("probe: replica: log time lowered"),
      hasKeyViews: () => options.hosts.every(({ node }) => node?.requestLimits.rules.hasKeyViews !== false),
      exposures: [...(options.isFaultFree ? [] : ["faults" as const]), ...(options.isLimited ? ["size" as const] : [])],
    };
    this.#workloads = new TransactionWorkloads(random, shared);
    if (options.hasBlobs) this.#blobs = new BlobWorkloads(random, shared, hashTagOfSlot(options.movingSlot ?? 0));
    if (options.hasOrderModes) this.#orderModes = orderModesOf(random, shared, options);
    const { clients, exporter, migrator, pipeliners } = this.#workloads;
    const others = options.omitsOthers ? [] : [...clients, exporter, ...(options.hasMigrations ? [migrator] : [])];
    this.#runners = [
      ...others,
      ...(options.hasTokens ? this.#workloads.tokenClients : []),
      ...(options.hasPipelines ? pipeliners : []),
      ...(this.#blobs?.clients ?? []),
      ...(this.#orderModes?.clients ?? []),
      ...(options.hasMoves && this.#orderModes !== undefined ? [this.#orderModes.steadyWriter(random)] : []),
    ].map((client) => this.#runnerOf(client));
  }

  #runnerOf(client: TransactionClient): ProgramRunner {
    return new ProgramRunner(this.#world, client, () => this.#hosts);
  }

  /** `onLibrary` is called once, when the first function library has been loaded. */
  start(onLibrary: () => void): void {
    this.#onLibrary = onLibrary;
    if (this.#orderModes !== undefined) changeOrderModes(this.#world, this.#options.hosts, () => this.#isStopped);
    for (const runner of this.#runners) this.#repeat(runner);
  }

  #repeat(runner: ProgramRunner): void {
    this.#world.after(runner.random.between(0, this.#thinkMs), () => {
      if (this.#isStopped) return;
      runner.run(() => {
        this.completed += 1;
        if (this.#workloads.hasLibrary) {
          this.#onLibrary?.();
          this.#onLibrary = undefined;
        }
        // Checking now and then ends a failing run near its violation.
        if (Number.isInteger(Math.sqrt(this.completed / 8))) this.check();
        this.#options.recorder.countUnrecorded(1);
        this.#repeat(runner);
      });
    });
  }

  stop(): void {
    this.#isStopped = true;
  }

  /** Lets the clients end their work, and verifies the final state. Call it once the cluster has recovered. */
  finish(intactHosts: readonly SimHost[]): void {
    this.#hosts = intactHosts;
    awaitRunners(this.#world, this.#runners);
    const clients = [...this.#workloads.finalClients, ...(this.#blobs?.finalClients ?? [])];
    const final = clients.map((client) => this.#runnerOf(client));
    for (const runner of final) runner.run(() => runner.disconnect());
    awaitRunners(this.#world, final);
  }

  check(): void {
    this.#workloads.check();
    this.#blobs?.check();
    this.#orderModes?.check();
  }
}
