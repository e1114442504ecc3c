import type { Argv } from "../checkers/model/index.ts";
import type { SimHost } from "../node/index.ts";
import type { Program } from "../transactions/index.ts";
import { awaitRunners, ProgramRunner } from "../workload/program-runner.ts";
import { Violation, type World } from "../world/index.ts";

const KEYS = 40;
/** The values together exceed the row cache, so reads need the engine. */
const PADDING = " ".repeat(2_000);
const THINK_MS = [50, 400] as const;

interface Timing {
  readonly command: string;
  readonly sentMs: number;
  endedMs?: number;
  error?: string;
}

/** Ends the clients, and returns the number of their requests. */
export function finishLoads(loads: readonly Load[]): number {
  for (const load of loads) load.finish();
  return loads.reduce((sum, { timings }) => sum + timings.length, 0);
}

/** A client of one node that reads and writes its own keys in all shards, and records how long each request takes. */
export class Load {
  readonly timings: Timing[] = [];
  readonly host: SimHost;
  readsOnly = false;
  readonly #world: World;
  readonly #runner: ProgramRunner;
  /** The last acknowledged version of each key, and the versions whose outcome is unknown. */
  readonly #acknowledged = new Map<string, number>();
  readonly #unknown = new Set<number>();
  #isOver = false;

  constructor(world: World, host: SimHost) {
    this.#world = world;
    this.host = host;
    const setup = [["sherd.option", "atomic-multi-key-commands", "yes"]];
    this.#runner = new ProgramRunner(world, { name: `client of ${host.name}`, setup, next: () => this.#next() }, () => [
      host,
    ]);
    const repeat = (): void =>
      world.after(this.#runner.random.between(...THINK_MS), () => this.#isOver || this.#runner.run(repeat));
    repeat();
  }

  /** Describes a request that has failed after `fromMs`, or has waited for more than `waitMsMax` since then. */
  complaintSince(fromMs: number, waitMsMax: number): string | undefined {
    const bad = this.timings.find(
      ({ sentMs, endedMs = this.#world.nowMs, error }) =>
        endedMs >= fromMs && (error !== undefined || endedMs - Math.max(sentMs, fromMs) > waitMsMax),
    );
    return bad && `${this.host.name}: ${JSON.stringify(bad)}`;
  }

  finish(): void {
    this.#isOver = true;
    awaitRunners(this.#world, [this.#runner]);
    this.#runner.disconnect();
  }

  *#next(): Program {
    const { random } = this.#runner;
    const keyOf = (at: number): string => `${this.host.name}:${at}`;
    const key = keyOf(random.below(KEYS));
    const version = this.timings.length;
    const keys = version === 0 ? Array.from({ length: KEYS }, (_, at) => keyOf(at)) : [key, keyOf(random.below(KEYS))];
    const isRead = version > 0 && (this.readsOnly || random.chance(0.4));
    const command: Argv = isRead ? ["get", key] : ["mset", ...keys.flatMap((one) => [one, version + PADDING])];
    const timing: Timing = { command: command.slice(0, 2).join(" "), sentMs: this.#world.nowMs };
    this.timings.push(timing);
    const reply = (yield { commands: [command] })?.[0]?.reply;
    timing.endedMs = this.#world.nowMs;
    if (reply === "OK") for (const one of keys) this.#acknowledged.set(one, version);
    else if (typeof reply === "string" || reply === null) {
      const found = reply === null ? undefined : Number(reply);
      if (found !== this.#acknowledged.get(key) && !this.#unknown.has(found ?? -1))
        throw new Violation("acknowledged writes survive", `${key} has version ${found}`);
    } else {
      timing.error = JSON.stringify(reply ?? "no reply");
      this.#unknown.add(version);
    }
  }
}
