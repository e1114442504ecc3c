import { type ChildProcessByStdio, spawn } from "node:child_process";
import { createInterface } from "node:readline";
import type { Readable } from "node:stream";
import { eventually } from "./wait.ts";

/** A program in `test/compat` that writes numbered keys, and prints `written:NUMBER` for each acknowledged one. */
export interface WritingProgram {
  readonly command: readonly [string, ...string[]];
  readonly port?: "respPort" | "clusterPort";
  /** The program gets the addresses in the variable SENTINELS, instead of as its last arguments. */
  readonly inEnvironment?: boolean;
}

export function spawnWriter(
  { command: [program, ...args], port = "respPort", inEnvironment = false }: WritingProgram,
  nodes: readonly { readonly host: string; readonly respPort: number; readonly clusterPort: number }[],
  env: Readonly<Record<string, string>> = {},
): ChildProcessByStdio<null, Readable, Readable> {
  const addresses = nodes.map((node) => `${node.host}:${node[port]}`);
  return spawn(program, inEnvironment ? args : [...args, ...addresses], {
    env: { ...process.env, ...env, SENTINELS: addresses.join(" ") },
    stdio: ["ignore", "pipe", "pipe"],
  });
}

/** A client that writes in rounds, each of which has one write for each shard. */
export interface WritingClient {
  readonly name: string;
  /** Resolves when a round that began after this call has succeeded, and no earlier round still hangs. */
  writesAgain(): Promise<void>;
  stop(): void;
}

/** A series of this many keys has some in each shard. */
const KEYS_IN_SERIES = 20;
/** This limit only catches what is stuck, also on a busy host. */
const WAIT_MS_MAX = 90_000;

/** A program counts as writing when a series of its numbered keys has had no failure. */
export function watchWriter(child: ReturnType<typeof spawnWriter>, name: string): WritingClient {
  const written: number[] = [];
  let lastLine = "";
  for (const input of [child.stdout, child.stderr]) {
    createInterface({ input }).on("line", (line) => {
      if (/^written:\d+$/.test(line)) written.push(Number(line.split(":")[1]));
      else if (!line.startsWith("\t") && line !== lastLine) {
        lastLine = line;
        console.error(`[${name}] ${line}`);
      }
    });
  }
  return {
    name,
    async writesAgain() {
      const first = written.length;
      await eventually(`${name} to write`, WAIT_MS_MAX, () => {
        const last = written.slice(first).slice(-KEYS_IN_SERIES);
        const isSeries = last.length === KEYS_IN_SERIES && Math.max(...last) - Math.min(...last) < KEYS_IN_SERIES;
        return isSeries || child.exitCode !== null || undefined;
      });
      if (child.exitCode !== null) throw new Error(`${name} has exited with the code ${child.exitCode}.`);
    },
    stop: () => void child.kill("SIGKILL"),
  };
}
