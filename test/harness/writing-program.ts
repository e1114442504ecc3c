import { type ChildProcessByStdio, spawn } from "node:child_process";
import type { Readable } from "node:stream";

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
): ChildProcessByStdio<null, Readable, Readable> {
  const addresses = nodes.map((node) => `${node.host}:${node[port]}`);
  return spawn(program, inEnvironment ? args : [...args, ...addresses], {
    env: { ...process.env, SENTINELS: addresses.join(" ") },
    stdio: ["ignore", "pipe", "pipe"],
  });
}
