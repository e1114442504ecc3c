import { isInRange, type Slot } from "sherd/core/base";
import type { Handovers } from "../checkers/index.ts";
import { ABORTS } from "../checkers/index.ts";
import type { SimHost } from "../node/index.ts";
import type { Referee } from "../referee/index.ts";
import type { Program } from "../transactions/index.ts";
import type { Random, World } from "../world/index.ts";
import { slotOf } from "./call.ts";
import { MovingKeys } from "./moving-keys.ts";
import { awaitRunners, ProgramRunner } from "./program-runner.ts";
import type { Recorder } from "./recorder.ts";

/** No other client uses these databases. Faults clear the second one. */
const DATABASE = 14;
const CLEARED_DATABASE = 15;
const THINK_MS = [0, 20] as const;

export interface MovingKeyOptions {
  readonly hosts: readonly SimHost[];
  readonly recorder: Recorder;
  readonly handovers: Handovers;
  readonly referee: Referee;
  /** The run has tiny limits for commands. */
  readonly isLimited: boolean;
}

/** Runs the workloads of `MovingKeys`, from the moment at which there is a coordinator. */
export class MovingKeyClients {
  /** The slot of all their keys. */
  readonly slot: Slot;
  readonly #world: World;
  readonly #recorder: Recorder;
  readonly #handovers: Handovers;
  readonly #runners: readonly ProgramRunner[];
  #hosts: readonly SimHost[];
  #isStopped = false;

  constructor(world: World, { hosts, recorder, handovers, referee, isLimited }: MovingKeyOptions) {
    const random = world.random.stream("moving keys");
    const tag = `{moving:${random.below(100)}}`;
    this.slot = slotOf(tag);
    this.#world = world;
    this.#recorder = recorder;
    this.#handovers = handovers;
    this.#hosts = hosts;
    const options = {
      moment: () => world.moment(),
      count: (what: string) => world.coverage.count(what),
      exposures: isLimited ? (["faults", "size"] as const) : (["faults"] as const),
    };
    const keys = new MovingKeys(options, tag, {
      isMoving: () => hosts.some((host) => this.#isMovedBy(host)),
      handovers: () => this.handovers,
      checkAbort: (key, since) => referee.require(referee.abortOf({ key, since }, world.moment()), ABORTS),
      isStopped: () => this.#isStopped,
    });
    const runner = (
      name: string,
      database: number,
      next: (own: Random) => Program,
      isDirect = false,
    ): ProgramRunner => {
      const own = random.stream(name);
      const setup = [
        ["select", String(database)],
        ["sherd.option", "atomic-multi-key-commands", "yes"],
      ];
      return new ProgramRunner(world, { name, setup, isDirect, next: () => next(own) }, () => this.#hosts);
    };
    this.#runners = [
      runner("moving counter", DATABASE, (own) => keys.increment(own, "copy")),
      runner("moving burst", DATABASE, (own) => keys.increment(own, "handover")),
      runner("moving list", DATABASE, (own) => keys.editList(own)),
      runner("moving session", DATABASE, (own) => keys.retry(own), true),
      runner("moving bystander", DATABASE, () => keys.watch()),
      runner("moving markers", CLEARED_DATABASE, () => keys.writeMarker()),
    ];
  }

  /** The number of handovers of the slot so far. */
  get handovers(): number {
    return this.#handovers.all.reduce((count, { range }) => count + Number(isInRange(range, this.slot)), 0);
  }

  #isMovedBy({ node }: SimHost): boolean {
    const transfer = node?.components.coordinator.transfer;
    return transfer?.from !== undefined && isInRange(transfer.range, this.slot);
  }

  start(): void {
    for (const runner of this.#runners) this.#repeat(runner);
  }

  #repeat(runner: ProgramRunner): void {
    this.#world.after(runner.random.between(...THINK_MS), () => {
      if (this.#isStopped) return;
      runner.run(() => {
        this.#recorder.countUnrecorded(1);
        this.#repeat(runner);
      });
    });
  }

  stop(): void {
    this.#isStopped = true;
  }

  /** Lets the clients end their work. Call it once the cluster has recovered. */
  finish(intactHosts: readonly SimHost[]): void {
    this.#hosts = intactHosts;
    awaitRunners(this.#world, this.#runners);
  }
}
