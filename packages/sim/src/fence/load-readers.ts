import { type Argv, Failure, showReply } from "../checkers/model/index.ts";
import type { SimHost } from "../node/index.ts";
import type { Program } from "../transactions/index.ts";
import { ProgramRunner } from "../workload/program-runner.ts";
import { type Random, Violation, type World } from "../world/index.ts";

export const LOAD_HIDDEN = "no client sees a part of a standby's load";
/** These keys are in different shards. They exist only during a load, and their values are their names. */
export const PARTIAL_KEYS = ["partial{a}", "partial{b}"] as const;

/** The clients of each node look for the keys that a load must hide. */
export class LoadReaders {
  /** The number of reads that have succeeded. */
  served = 0;
  isOver = false;
  readonly runners: ProgramRunner[] = [];
  readonly #random: Random;

  constructor(world: World, hosts: readonly SimHost[]) {
    this.#random = world.random.stream("load readers");
    for (const host of hosts) {
      for (const mode of ["readonly", "readwrite"]) {
        const client = { name: `${mode}-${host.name}`, setup: [[mode]], next: () => this.#read() };
        const runner = new ProgramRunner(world, client, () => [host]);
        const again = (): void => {
          if (!this.isOver) runner.run(() => world.after(this.#random.between(0, 60), again));
        };
        again();
        this.runners.push(runner);
      }
    }
  }

  *#read(): Program {
    const key = this.#random.pick(PARTIAL_KEYS);
    const commands = this.#random.pick<Argv[]>([
      [["get", key]],
      [["mget", ...PARTIAL_KEYS]],
      [["keys", key]],
      [["multi"], ...PARTIAL_KEYS.map((one) => ["get", one]), ["exec"]],
      [["eval", "return redis.call('get', ARGV[1])", "0", key]],
    ]);
    const received = (yield { commands })?.[commands.length - 1];
    if (received === undefined || received.reply instanceof Failure) return;
    const shown = showReply(received.reply);
    if (shown.includes("partial")) throw new Violation(LOAD_HIDDEN, `${commands.join("; ")} got ${shown}`);
    this.served += 1;
  }
}
