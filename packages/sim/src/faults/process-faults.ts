import type { CrashKind, SimHost } from "../node/index.ts";
import type { Random } from "../world/index.ts";
import { drawAwayMs, type Fault, type FaultContext, fault } from "./fault.ts";

const PAUSE_MS = [50, 4_000] as const;
/** Longer than the election timeout, the peer timeout and the timeouts of waiting requests. */
const LONG_PAUSE_MS = [4_000, 16_000] as const;
const SLOW_ENTRY_MS = [20, 100, 500] as const;
/** Long enough for another fault to meet the backlog. */
const SLOW_APPLYING_MS = [3_000, 20_000] as const;
/** For scale, a node's startup makes a few hundred calls to `env`. */
const REQUESTS_MAX = 1_500;
/** The name prefixes of rare calls. A crash happens within `RARE_REQUESTS_MAX` calls of the chosen kind. */
const RARE_REQUESTS = ["disk write", "disk", "engine write", "engine", "links send", "compress", "decompress"] as const;
const RARE_REQUESTS_MAX = 60;

const drawKind = (random: Random): CrashKind => (random.chance(0.5) ? "process" : "power");

/** Process crashes, pauses and slow applying. */
export const processFaults: Readonly<Record<string, Fault>> = {
  crash: fault<{ node: string; how: CrashKind; awayMs: number }>({
    draw: (random, inputs) => ({
      node: random.pick(inputs.nodes),
      how: drawKind(random),
      awayMs: drawAwayMs(random, inputs),
    }),
    inject: (context, { node, how, awayMs }) => crash(context, context.host(node), how, awayMs),
  }),

  /** Crashes at a call to `env`. Half of these faults count only one kind of call, because a few kinds dominate. */
  "crash at a request": fault<{ node: string; how: CrashKind; at: string; count: number; awayMs: number }>({
    draw: (random, inputs) => {
      const any = random.chance(0.5);
      return {
        node: random.pick(inputs.nodes),
        how: drawKind(random),
        at: any ? "" : random.pick(RARE_REQUESTS),
        count: 1 + random.below(any ? REQUESTS_MAX : RARE_REQUESTS_MAX),
        awayMs: drawAwayMs(random, inputs),
      };
    },
    inject(context, { node, how, at, count, awayMs }) {
      const { process } = context.host(node);
      if (process === undefined) return false;
      context.launcher.setDowntime(context.host(node), awayMs);
      process.crashAtRequest(count, how, at);
      return true;
    },
  }),

  /** All hosts lose power at once, so only durable data survives. */
  "crash all": fault<{ awayMs: readonly number[] }>({
    draw: (random, inputs) => ({ awayMs: inputs.nodes.map(() => drawAwayMs(random, inputs)) }),
    inject(context, { awayMs }) {
      for (const [at, host] of context.hosts.entries()) crash(context, host, "power", awayMs[at] as number);
      return true;
    },
  }),

  /** Pauses the process, like SIGSTOP. */
  pause: fault<{ node: string; forMs: number; isLongCommand: boolean }>({
    draw: (random, inputs) => ({
      node: random.pick(inputs.nodes),
      forMs: random.chance(0.2) ? random.between(...LONG_PAUSE_MS) : random.between(...PAUSE_MS),
      isLongCommand: random.chance(0.4),
    }),
    inject(context, { node, forMs, isLongCommand }) {
      const { process } = context.host(node);
      if (process === undefined) return false;
      if (isLongCommand) beginLongCommand(context.host(node));
      else process.pause();
      context.after(forMs, () => process.resume());
      return true;
    },
  }),

  /** The node stores entries as fast as before, so it builds up a backlog. A restart does not end the fault. */
  "applying slow": fault<{ node: string; entryMs: number; forMs: number }>({
    draw: (random, { nodes }) => ({
      node: random.pick(nodes),
      entryMs: random.pick(SLOW_ENTRY_MS),
      forMs: random.between(...SLOW_APPLYING_MS),
    }),
    inject(context, { node, entryMs, forMs }) {
      const { slowApplying } = context.host(node);
      slowApplying.entryMs = entryMs;
      context.after(forMs, () => {
        slowApplying.entryMs = 0;
      });
      return true;
    },
  }),
};

/** This much upcoming work causes a busy notice at once. */
const LONG_WORK_BYTES = 2 ** 30;

/** Makes the node send two busy notices, and pauses its process. The command ends when the caller resumes the process. */
export function beginLongCommand({ process, node }: SimHost): void {
  process?.run(() => {
    node?.meter.step(LONG_WORK_BYTES);
    node?.meter.step(LONG_WORK_BYTES);
    process.isBusy = true;
  });
  process?.pause();
}

/** Crashes the node's process and sets its downtime. Returns false if no process is running. */
export function crash(context: FaultContext, host: SimHost, how: CrashKind, awayMs: number): boolean {
  const { process } = host;
  if (process === undefined) return false;
  context.launcher.setDowntime(host, awayMs);
  process.crash(how);
  return true;
}
