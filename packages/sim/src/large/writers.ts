import type { SimHost } from "../node/index.ts";
import type { Program } from "../transactions/index.ts";
import { awaitRunners, ProgramRunner } from "../workload/program-runner.ts";
import { Violation, type World } from "../world/index.ts";

const CLIENTS = 4;
const THINK_MS = [50, 150] as const;
const SETUP = [["select", "0"]];

/** Clients that write each key once, through any node, so that no later write can hide the loss of an earlier one. */
export class Writers {
  readonly acknowledged: string[] = [];
  /** The writes that got an error. A write whose connection broke is in neither list. */
  readonly errors: string[] = [];
  isPaused = true;
  readonly #world: World;
  readonly #hosts: () => readonly SimHost[];
  readonly #runners: ProgramRunner[] = [];
  #sent = 0;

  constructor(world: World, hosts: () => readonly SimHost[]) {
    this.#world = world;
    this.#hosts = hosts;
    for (let at = 0; at < CLIENTS; at += 1) {
      const runner = new ProgramRunner(world, { name: `writer ${at}`, setup: SETUP, next: () => this.#write() }, hosts);
      const repeat = (): void =>
        world.after(runner.random.between(...THINK_MS), () => (this.isPaused ? repeat() : runner.run(repeat)));
      repeat();
      this.#runners.push(runner);
    }
  }

  /** Pauses the clients, and throws a `Violation` unless every acknowledged write can be read. */
  verify(): void {
    this.isPaused = true;
    awaitRunners(this.#world, this.#runners);
    const reader = new ProgramRunner(
      this.#world,
      { name: "reader", setup: SETUP, next: () => this.#read() },
      this.#hosts,
    );
    reader.run(() => reader.disconnect());
    awaitRunners(this.#world, [reader]);
  }

  *#write(): Program {
    this.#sent += 1;
    const key = `key:${this.#sent}`;
    const reply = (yield { commands: [["set", key, key]] })?.[0]?.reply;
    if (reply === "OK") this.acknowledged.push(key);
    else if (reply !== undefined) this.errors.push(JSON.stringify(reply));
  }

  *#read(): Program {
    const received = yield { commands: this.acknowledged.map((key) => ["get", key]) };
    for (const [at, key] of this.acknowledged.entries()) {
      const reply = received?.[at]?.reply;
      if (reply !== key) throw new Violation("acknowledged writes survive", `${key} is ${JSON.stringify(reply)}`);
    }
  }
}
