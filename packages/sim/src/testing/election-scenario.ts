import type { SimHost } from "../node/index.ts";
import { Scenario } from "./scenario.ts";

/** A group's followers and its leader are quiescent after this time. */
const QUIESCE_MS = 4_500;
/** The interval of leader hints. A fault begins at a random point of it. */
const HINT_MS = 500;

export interface LeaderFault {
  readonly kind: "hang" | "cut";
  readonly shard: "active" | "idle";
  /** For each write, the time after the fault at which a surviving node gets it. */
  readonly writesAtMs: readonly number[];
}

/** Measures how long writes wait when the leader falls silent. */
export class ElectionScenario extends Scenario {
  readonly #random = this.world.random.stream("leader faults");

  get term(): number {
    return Math.max(...this.hosts.map(({ node }) => node?.replicaOf(this.group)?.term ?? 0));
  }

  /** Writes through any node, lets the shard reach that state, and returns its leader. */
  prepare(shard: LeaderFault["shard"]): SimHost {
    for (;;) {
      const { term } = this;
      this.writeMs(this.hosts, [0]);
      // Half of the faults of an active shard follow a write at once, as they do under load.
      if (shard === "idle") this.runFor(QUIESCE_MS + this.#random.below(HINT_MS));
      else if (this.#random.chance(0.5)) this.runFor(this.#random.below(HINT_MS));
      // The leadership may have returned to its preferred replica meanwhile.
      if (this.term === term && this.leaders().length === 1) return this.leader();
    }
  }

  /** Sends each write through one of the hosts, and returns the times from now until their replies. */
  writeMs(through: readonly SimHost[], writesAtMs: readonly number[]): number[] {
    const fromMs = this.world.nowMs;
    const writes = writesAtMs.map((atMs) => {
      this.runFor(fromMs + atMs - this.world.nowMs);
      return this.send(this.#random.pick(through), "set", "k");
    });
    const repliesMs = writes.map(() => 0);
    this.waitUntil("the writes are done", () => {
      for (const [at, { outcome }] of writes.entries())
        if (outcome === "done") repliesMs[at] ||= this.world.nowMs - fromMs;
      return !repliesMs.includes(0);
    });
    return repliesMs;
  }

  /** Returns the time from the fault until each write's reply, and ends the fault. */
  pausesMs({ kind, shard, writesAtMs }: LeaderFault): number[] {
    const leader = this.prepare(shard);
    if (kind === "hang") leader.process?.pause();
    else this.isolate(leader);
    const pausesMs = this.writeMs(this.others(leader), writesAtMs);
    leader.process?.resume();
    this.cluster.network.heal();
    this.runFor(HINT_MS + this.#random.below(HINT_MS));
    return pausesMs;
  }

  /** Stalls the leader's process while a write waits for it. Returns whether that has begun an election. */
  electsAfterStall(shard: LeaderFault["shard"], stallMs: number): boolean {
    const leader = this.prepare(shard);
    const { term } = this;
    leader.process?.pause();
    this.send(this.#random.pick(this.others(leader)), "set", "k");
    this.runFor(stallMs);
    const hasElected = this.term > term;
    leader.process?.resume();
    this.runFor(HINT_MS);
    return hasElected;
  }
}
