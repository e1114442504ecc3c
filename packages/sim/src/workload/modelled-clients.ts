import { type GroupId, type Slot } from "sherd/core/base";
import type { SimHost } from "../node/index.ts";
import { Violation, type World } from "../world/index.ts";
import { slotOf } from "./call.ts";
import { CollectionClient } from "./collection-client.ts";
import { KeyspaceScanner } from "./keyspace-scanner.ts";
import type { WorkloadName, WorkloadNames } from "./names.ts";
import { QueueRound } from "./queue-round.ts";
import type { Recorder } from "./recorder.ts";
import type { ClientDependencies } from "./requester.ts";

const COLLECTION_CLIENTS = 2;
/** The requests that a collection client may send per operation of the other clients. This bounds the model's cost. */
const REQUESTS_PER_OPERATION = 0.07;
const NEXT_ROUND_MS = 300;
const QUIET_ROUNDS = 4;
const CLOCK_DRIFT_MAX = 0.03;
/** After the faults, a client must get its next reply, and a round must finish, within this time. */
const LIVENESS_MS = 30_000;

export interface ModelledOptions {
  readonly hosts: readonly SimHost[];
  readonly recorder: Recorder;
  readonly shardOf: (slot: Slot) => GroupId;
  /** Whether the run has tiny limits for commands. */
  readonly isLimited: boolean;
  /** See `Load`. */
  readonly workloads: WorkloadNames | undefined;
  /**
   * The other clients. If one of them sends FLUSHALL, which the model does not support, the run has no modelled
   * clients.
   */
  readonly others: readonly object[];
}

/** The clients whose replies are checked against `checkers/model`. Their requests do not count as steps of the run. */
export class ModelledClients {
  readonly #dependencies: ClientDependencies;
  readonly #options: ModelledOptions;
  readonly #users: readonly CollectionClient[];
  readonly #hasQueues: boolean;
  #rounds = 0;
  #round: QueueRound | undefined;
  #isStopped = false;

  constructor(world: World, options: ModelledOptions) {
    const { hosts, isLimited, workloads, others } = options;
    const isFlushed = others.some((client) => client instanceof KeyspaceScanner && client.flushes);
    this.#dependencies = { world, hosts, isLimited };
    this.#options = options;
    const has = (name: WorkloadName, stream: string, probability: number): boolean =>
      !isFlushed && (workloads?.includes(name) ?? world.random.stream(stream).chance(probability));
    this.#users = Array.from({ length: has("collections", "modelled lmove", 1) ? COLLECTION_CLIENTS : 0 }, (_, at) =>
      this.#user(`m${at + 1}`),
    );
    this.#hasQueues = has("queues", "modelled blpop", 0.5);
  }

  #user(name: string): CollectionClient {
    const { recorder } = this.#options;
    const number = this.#dependencies.world.random.stream(`tags of ${name}`).below(100);
    const near = `{${name}:${number}}`;
    let far = near;
    for (let at = 0; slotOf(far) === slotOf(near) || this.#shardOf(far) !== this.#shardOf(near); at += 1) {
      far = `{${name}:${number}:${at}}`;
    }
    const user: CollectionClient = new CollectionClient(name, this.#dependencies, {
      tags: [near, far],
      maySend: () => user.drawn < recorder.operations * REQUESTS_PER_OPERATION,
    });
    return user;
  }

  #shardOf(key: string): GroupId {
    return this.#options.shardOf(slotOf(key));
  }

  /** Returns the status of the running replicas of the key's shard. */
  #replicasOf(key: string): { readonly term: number }[] {
    const shard = this.#shardOf(key);
    return this.#options.hosts.flatMap(
      ({ node }) => node?.status().groups.filter(({ group }) => group === shard) ?? [],
    );
  }

  start(): void {
    for (const user of this.#users) user.start();
    if (this.#hasQueues) this.#playRounds();
  }

  stop(): void {
    this.#isStopped = true;
    for (const user of this.#users) user.stop();
  }

  get #nextTag(): string {
    return `{queue:${this.#rounds}}`;
  }

  #playRounds(): void {
    if (this.#isStopped) return;
    if (this.#round?.isOver !== false) {
      this.#round = new QueueRound(this.#nextTag, this.#dependencies);
      this.#rounds += 1;
      this.#round.start();
    }
    this.#dependencies.world.after(NEXT_ROUND_MS, () => this.#playRounds());
  }

  /**
   * Reads all collections, lets the last round finish, and checks the order of blocked clients in the idle cluster.
   * Call it once the cluster serves requests again through the hosts that have lost no data.
   */
  finish(intactHosts: readonly SimHost[]): void {
    this.#dependencies.hosts = intactHosts;
    this.#finishUsers();
    if (!this.#hasQueues) return;
    if (this.#round !== undefined) this.#await([this.#round]);
    // Each node measures its clients' waiting time with its own clock, so clock drift changes the order.
    if (intactHosts.some(({ clocks }) => Math.abs(clocks.steadyRate - 1) > CLOCK_DRIFT_MAX)) return;
    this.#await(Array.from({ length: QUIET_ROUNDS }, () => this.#startQuietRound()));
  }

  #finishUsers(): void {
    const { world } = this.#dependencies;
    const sinceMs = world.nowMs;
    for (const user of this.#users) user.finish();
    for (const user of this.#users) {
      while (!user.isFinished) {
        const untilMs = Math.max(sinceMs, user.heardMs) + LIVENESS_MS;
        if (world.nowMs >= untilMs) {
          throw new Violation(
            "the cluster recovers after the faults",
            `${user.name} got no reply within ${LIVENESS_MS} ms`,
          );
        }
        world.run(untilMs, () => user.isFinished);
      }
    }
  }

  #startQuietRound(): QueueRound {
    const tag = this.#nextTag;
    this.#rounds += 1;
    const terms = (): string =>
      this.#replicasOf(tag)
        .map(({ term }) => term)
        .join();
    const termsBefore = terms();
    const round = new QueueRound(tag, this.#dependencies, {
      askedMs: () => this.#options.recorder.keyWaitMs(slotOf(tag)),
      hasSameLeader: () => terms() === termsBefore,
    });
    round.start();
    return round;
  }

  #await(rounds: readonly QueueRound[]): void {
    const { world } = this.#dependencies;
    const untilMs = world.nowMs + LIVENESS_MS;
    for (const round of rounds) {
      round.leaveOtherHosts();
      world.run(untilMs, () => round.isOver);
      if (!round.isOver) throw new Violation("no client stays blocked while its key has an element", round.situation);
    }
  }
}
