import { NEW_DIRECTORY } from "sherd/core/replication/cluster";
import { type Argv, type Expected, Failure, matches, type Seen, showReply } from "../checkers/model/index.ts";
import { Cluster } from "../cluster.ts";
import type { Sabotage } from "../node/index.ts";
import type { Program } from "../transactions/index.ts";
import { ProgramRunner } from "../workload/program-runner.ts";
import { type Random, Violation, type World } from "../world/index.ts";
import { READ_BEHIND_WRITE, READS, renewals, store } from "./tokens.ts";

export const STANDBY_EXPIRY = "standby-expiry";

const KIB = 1024;
const ROUNDS = 3;
const PATIENCE_MS = 120_000;
const RETRY_MS = 100;
/** No TTL of this length ends by accident during a run. */
const LONG_TTL_MS = 86_400_000;
const SHORT_TTL_MS = 1_000;
/** The nodes' clocks differ by less than this. */
const CLOCK_MARGIN_MS = 2_000;
const HIDDEN = "no client of a standby sees what has expired";
const KEPT = "nothing expires while expiry is suspended";
const RECOVERS = "the cluster recovers after the faults";
/** The commands with which a connection begins. */
const CLIENT: readonly Argv[] = [["readwrite"]];
const WRITER: readonly Argv[] = [["sherd.standby", "writer"]];

/** Returns the number of checked replies. Throws a `Violation` if an invariant is broken. */
export const playStandbyExpiry = (world: World, { sabotage }: { readonly sabotage?: Sabotage }): number =>
  new Run(world, sabotage).play();

class Run {
  readonly #world: World;
  readonly #random: Random;
  readonly #cluster: Cluster;
  #requests = 0;
  #checked = 0;

  constructor(world: World, sabotage: Sabotage | undefined) {
    this.#world = world;
    this.#random = world.random.stream(STANDBY_EXPIRY);
    this.#cluster = new Cluster(world, {
      nodes: 3,
      shards: 2,
      sabotage,
      network: {
        latencyMs: [0.1, 5],
        lossProbability: 0,
        reorderProbability: 0,
        duplicateProbability: 0,
        lateProbability: 0,
      },
      sizes: {
        log: { directory: "log", segmentBytes: 512 * KIB, frameBytesMax: 256 * KIB },
        store: { cacheBytesMax: 1024 * KIB },
      },
      diskWriteMs: [0.1, 5],
      engineMs: [0.02, 1],
      newDirectoryLevels: NEW_DIRECTORY,
    });
  }

  play(): number {
    this.#cluster.start();
    this.#runFor(5_000);
    this.#ask([["sherd.expiry", "suspend"]]);
    this.#ask(store(1));
    // The target of a migration is no standby, and shows its keys.
    this.#expect(KEPT, [["exists", "{a}token", "{b}token"]], 2);
    this.#ask([["sherd.standby", "begin"]]);
    this.#endLoad();
    for (let round = 0; round < ROUNDS; round += 1) this.#playRound(round);

    this.#renew(SHORT_TTL_MS);
    this.#ask([["sherd.standby", "fence"]]);
    this.#runFor(SHORT_TTL_MS + CLOCK_MARGIN_MS);
    this.#checkReads("expired");
    return this.#checked;
  }

  /** The keys are expired when a round begins and when it ends. They move to a new shard in the second one. */
  #playRound(round: number): void {
    if (round === 1) this.#reshard();
    this.#checkReadsDuringCrash();
    this.#expect(HIDDEN, READ_BEHIND_WRITE, null, WRITER);
    this.#renew(LONG_TTL_MS, round !== 0);
    this.#checkReads("live");
    this.#renew(SHORT_TTL_MS);
    this.#runFor(SHORT_TTL_MS + CLOCK_MARGIN_MS);
    this.#checkReads("expired");
  }

  /** A node refuses the report if it learns of the load only after the connection has been opened. */
  #endLoad(): void {
    this.#runFor(1_000);
    this.#ask([["sherd.standby", "report", "1"]], WRITER);
  }

  #renew(ttlMs: number, isAcrossShards = this.#random.chance(0.5)): void {
    const { node } = this.#cluster.hosts.find((host) => host.node !== undefined) ?? {};
    if (node === undefined) throw new Violation(RECOVERS, "no node is running");
    for (const { commands, reply } of renewals(Math.floor(node.env.wallMs()) + ttlMs, isAcrossShards))
      this.#expect(KEPT, commands, reply, WRITER);
  }

  #checkReads(state: "live" | "expired"): void {
    for (const read of READS) this.#expect(state === "live" ? KEPT : HIDDEN, read.commands, read[state]);
  }

  #reshard(): void {
    this.#ask([["cluster", "reshard", "3"]]);
    this.#await("the end of the moves", () =>
      this.#cluster.hosts.every(({ node }) => node?.map.shards.length === 3 && node.map.reshard === undefined),
    );
  }

  /** The crash hits the reads, and is over before the next write, which could otherwise run again after a later one. */
  #checkReadsDuringCrash(): void {
    const host = this.#random.pick(this.#cluster.hosts);
    let isBack = false;
    this.#world.after(this.#random.between(0, 300), () => {
      this.#world.trace.event(`fault: crash ${host.name}`);
      host.process?.crash("power");
      this.#world.after(this.#random.between(200, 2_000), () => {
        host.start();
        isBack = true;
      });
    });
    this.#checkReads("expired");
    this.#await("the restart", () => isBack && host.node?.inspect().ready === true);
  }

  #expect(invariant: string, commands: readonly Argv[], wanted: Expected, setup = CLIENT): void {
    const reply = this.#ask(commands, setup);
    this.#checked += 1;
    if (!matches(wanted, reply))
      throw new Violation(invariant, `${commands.map((one) => one.join(" ")).join("; ")} got ${showReply(reply)}`);
  }

  /** Repeats idempotent commands on any node until all succeed, and returns the last reply. */
  #ask(commands: readonly Argv[], setup = CLIENT): Seen {
    let replies: readonly Seen[] = [];
    const isDone = (): boolean => replies.length === commands.length && !replies.some((one) => one instanceof Failure);
    function* next(): Program {
      replies = ((yield { commands }) ?? []).map(({ reply }) => reply);
    }
    this.#requests += 1;
    const client = { name: `client-${this.#requests}`, setup, next };
    const runner = new ProgramRunner(this.#world, client, () => this.#cluster.hosts);
    const again = (): void => runner.run(() => void (isDone() || this.#world.after(RETRY_MS, again)));
    again();
    this.#world.run(this.#world.nowMs + PATIENCE_MS, isDone);
    if (!isDone()) throw new Violation(RECOVERS, `${commands.join("; ")} got ${showReply(replies)}`);
    runner.disconnect();
    return replies.at(-1) as Seen;
  }

  #await(what: string, isReached: () => boolean): void {
    this.#world.run(this.#world.nowMs + PATIENCE_MS, isReached);
    if (!isReached()) throw new Violation(RECOVERS, `${what}: not within ${PATIENCE_MS} ms`);
  }

  #runFor(ms: number): void {
    this.#world.run(this.#world.nowMs + ms);
  }
}
