import { type Argv, type Expected, matches, type Seen, showReply } from "../checkers/model/index.ts";
import { Harness, RECOVERS } from "../harness.ts";
import { reliableNetwork } from "../network/index.ts";
import type { DriverOptions } from "../run-options.ts";
import { type Random, Violation, type World } from "../world/index.ts";
import { READ_BEHIND_WRITE, READS, renewals, store } from "./tokens.ts";

export const STANDBY_EXPIRY = "standby-expiry";

const ROUNDS = 3;
const PATIENCE = { invariant: RECOVERS, msMax: 120_000 };
/** No TTL of this length ends by accident during a run. */
const LONG_TTL_MS = 86_400_000;
const SHORT_TTL_MS = 1_000;
/** The nodes' clocks differ by less than this. */
const CLOCK_MARGIN_MS = 2_000;
const HIDDEN = "no client of a standby sees what has expired";
const KEPT = "nothing expires while expiry is suspended";
/** The commands with which a connection begins. */
const CLIENT: readonly Argv[] = [["readwrite"]];
const WRITER: readonly Argv[] = [["sherd.standby", "writer"]];

/** Returns the number of checked replies. Throws a `Violation` if an invariant is broken. */
export const playStandbyExpiry = (world: World, options: DriverOptions): number => new Run(world, options).play();

class Run extends Harness {
  readonly #random: Random = this.world.random.stream(STANDBY_EXPIRY);
  #requests = 0;
  #checked = 0;

  constructor(world: World, { sabotage }: DriverOptions) {
    super(world, { shards: 2, sabotage, network: reliableNetwork(0.1, 5), diskWriteMs: [0.1, 5] }, PATIENCE);
  }

  play(): number {
    this.cluster.start();
    this.runFor(5_000);
    this.#ask([["sherd.expiry", "suspend"]]);
    this.#ask(store(1));
    // The target of a migration is no standby, and shows its keys.
    this.#expect(KEPT, [["exists", "{a}token", "{b}token"]], 2);
    this.#ask([["sherd.standby", "begin"]]);
    this.#endLoad();
    for (let round = 0; round < ROUNDS; round += 1) this.#playRound(round);

    this.#renew(SHORT_TTL_MS);
    this.#ask([["sherd.standby", "fence"]]);
    this.runFor(SHORT_TTL_MS + CLOCK_MARGIN_MS);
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
    this.runFor(SHORT_TTL_MS + CLOCK_MARGIN_MS);
    this.#checkReads("expired");
  }

  /** A node refuses the report if it learns of the load only after the connection has been opened. */
  #endLoad(): void {
    this.runFor(1_000);
    this.#ask([["sherd.standby", "report", "1"]], WRITER);
  }

  #renew(ttlMs: number, isAcrossShards = this.#random.chance(0.5)): void {
    const { node } = this.hosts.find((host) => host.node !== undefined) ?? {};
    if (node === undefined) throw new Violation(RECOVERS, "no node is running");
    for (const { commands, reply } of renewals(Math.floor(node.env.wallMs()) + ttlMs, isAcrossShards))
      this.#expect(KEPT, commands, reply, WRITER);
  }

  #checkReads(state: "live" | "expired"): void {
    for (const read of READS) this.#expect(state === "live" ? KEPT : HIDDEN, read.commands, read[state]);
  }

  #reshard(): void {
    this.#ask([["cluster", "reshard", "3"]]);
    this.waitUntil("the end of the moves", () =>
      this.hosts.every(({ node }) => node?.map.shards.length === 3 && node.map.reshard === undefined),
    );
  }

  /** The crash hits the reads, and is over before the next write, which could otherwise run again after a later one. */
  #checkReadsDuringCrash(): void {
    const host = this.#random.pick(this.hosts);
    let isBack = false;
    this.world.after(this.#random.between(0, 300), () => {
      this.world.trace.event(`fault: crash ${host.name}`);
      host.process?.crash("power");
      this.world.after(this.#random.between(200, 2_000), () => {
        host.start();
        isBack = true;
      });
    });
    this.#checkReads("expired");
    this.waitUntil("the restart", () => isBack && host.node?.inspect().ready === true);
  }

  #expect(invariant: string, commands: readonly Argv[], wanted: Expected, setup = CLIENT): void {
    const reply = this.#ask(commands, setup);
    this.#checked += 1;
    if (!matches(wanted, reply))
      throw new Violation(invariant, `${commands.map((one) => one.join(" ")).join("; ")} got ${showReply(reply)}`);
  }

  #ask(commands: readonly Argv[], setup = CLIENT): Seen {
    this.#requests += 1;
    return this.repeatUntilDone(`client-${this.#requests}`, setup, commands);
  }
}
