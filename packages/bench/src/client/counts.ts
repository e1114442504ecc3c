/**
 * node counts.js LIBRARY PORT CALLS KEY
 *
 * Continuously increments keys with the prefix KEY until standard input closes. Prints one line when it has started. At
 * the end, prints the number of acknowledged increments per key and the errors of the others.
 */
import { once } from "node:events";
import { LIBRARIES, type LibraryName } from "./libraries.ts";

export interface Counts {
  readonly acknowledged: Readonly<Record<string, number>>;
  /** The number of failures by error message. */
  readonly errors: Readonly<Record<string, number>>;
}

const KEYS = 16;

const [name, port, calls, prefix] = process.argv.slice(2) as [LibraryName, string, string, string];
const library = await LIBRARIES[name](Number(port));
const acknowledged: Record<string, number> = {};
const errors: Record<string, number> = {};
let stopped = false;

async function work(worker: number): Promise<void> {
  const key = `${prefix}${worker % KEYS}`;
  acknowledged[key] ??= 0;
  while (!stopped) {
    try {
      await library.increment(key);
      acknowledged[key] += 1;
    } catch (error) {
      // Mask the numbers, so that errors that differ only in addresses and slots are counted together.
      const message = String(error).replaceAll(/\d+/g, "N").slice(0, 80);
      errors[message] = (errors[message] ?? 0) + 1;
      // Back off, because a call that fails immediately would otherwise cause a busy loop.
      await new Promise((resolve) => setTimeout(resolve, 10));
    }
  }
}

await library.increment(`${prefix}begun`);
process.stdout.write("begun\n");
const workers = Array.from({ length: Number(calls) }, (_, worker) => work(worker));
process.stdin.resume();
await once(process.stdin, "end");
stopped = true;
await Promise.all(workers);
const counts: Counts = { acknowledged, errors };
process.stdout.write(`${JSON.stringify(counts)}\n`, () => process.exit(0));
