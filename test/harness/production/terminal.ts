import { type ChildProcessWithoutNullStreams, spawn } from "node:child_process";
import { once } from "node:events";
import { eventually } from "../wait.ts";
import type { Host } from "./hosts.ts";
import type { ProductionLab } from "./lab.ts";

/** This limit only catches what is stuck, also on a busy machine. */
const BLOCK_MS_MAX = 900_000;
const FAILED = "--- failed:";
const ENDED = "--- ended\n";

/** A shell on a host. As in a reader's terminal, its variables, directory and background jobs last from one block to the next. */
export class Terminal {
  readonly #ssh: ChildProcessWithoutNullStreams;
  readonly #closed: Promise<unknown>;
  #output = "";

  constructor(lab: ProductionLab, host: Host) {
    this.#ssh = spawn(lab.ssh, [host, "bash 2>&1"]);
    this.#closed = once(this.#ssh, "close");
    for (const stream of [this.#ssh.stdout, this.#ssh.stderr]) {
      stream.setEncoding("utf8").on("data", (text: string) => (this.#output += text));
    }
    this.#ssh.stdin.write(`set -E -o pipefail; trap 'echo "${FAILED} $BASH_COMMAND, with $?" >&2' ERR\n`);
  }

  /** Types a block of commands, and returns its output. It throws if any command has failed. */
  async type(block: string): Promise<string> {
    // The shell does not trap a failure on the left of `&&`, so the block's last status counts too.
    this.#ssh.stdin.write(`{\n${block}\n} < /dev/null; (exit $?); printf %s '${ENDED}'\n`);
    const ended = (): true | undefined => this.#output.includes(ENDED) || this.#ssh.exitCode !== null || undefined;
    const failure = (cause?: unknown): Error => new Error(`${block}\nprinted:\n${this.#output}`, { cause });
    await eventually("the end of the block", BLOCK_MS_MAX, ended).catch((cause: unknown) =>
      Promise.reject(failure(cause)),
    );
    const [output = "", later] = this.#output.split(ENDED);
    const error = later === undefined || output.includes(FAILED) ? failure() : undefined;
    this.#output = later ?? "";
    if (error !== undefined) throw error;
    return output;
  }

  async close(): Promise<void> {
    this.#ssh.kill();
    await this.#closed;
  }
}
