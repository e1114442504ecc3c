/**
 * Runs the attacks in a child process. Otherwise the CPU time spent on sending an attack would be measured as latency
 * of the bystanders.
 */
import { type ChildProcess, fork } from "node:child_process";
import { argv } from "node:process";
import { fileURLToPath } from "node:url";
import { Random } from "@sherd/sim/world";
import type { NodeSpec } from "@sherd/testkit";
import { Tally } from "./attack.ts";
import { attacks } from "./attacks/index.ts";

/** The child always runs the built file, even when the parent runs from the sources. */
const PROGRAM: string = fileURLToPath(new URL("../../dist/hostile/attacker-process.js", import.meta.url));

interface AttackRequest {
  /** The name of the attack. */
  readonly name: string;
  readonly target: NodeSpec;
  readonly seed: number;
  readonly scale: number;
}

interface Outcome {
  readonly outcomes: Readonly<Record<string, number>>;
  readonly failures: readonly string[];
}

/** A handle to the child process, which runs one attack at a time. */
export class AttackerProcess {
  readonly #child: ChildProcess = fork(PROGRAM);

  attack(request: AttackRequest): Promise<Tally> {
    return new Promise((resolve, reject) => {
      const ended = (code: number | null): void =>
        reject(new Error(`${request.name}: the attacker process exited (${code})`));
      this.#child.once("exit", ended);
      this.#child.once("message", ({ outcomes, failures }: Outcome) => {
        this.#child.off("exit", ended);
        resolve(new Tally(outcomes, failures));
      });
      this.#child.send(request);
    });
  }

  end(): void {
    if (this.#child.connected) this.#child.disconnect();
  }
}

async function runAttack({ name, target, seed, scale }: AttackRequest): Promise<void> {
  const attack = attacks.find((candidate) => candidate.name === name);
  if (attack === undefined) throw new Error(`there is no attack "${name}"`);
  const tally = new Tally();
  await attack.run({ target, random: new Random(BigInt(seed)), scale }, tally);
  const outcome: Outcome = { outcomes: Object.fromEntries(tally.outcomes), failures: [...tally.failures] };
  process.send?.(outcome);
}

if (argv[1] === PROGRAM) {
  // If an attack throws, the unhandled rejection ends this process, which fails the run.
  process.on("message", (request: AttackRequest) => void runAttack(request));
  // Exiting closes any connections that an attack left open.
  process.on("disconnect", () => process.exit());
}
