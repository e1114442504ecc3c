import { SherdError } from "sherd/core/base";
import { SimCrashed } from "../disk/index.ts";
import { Violation, type World } from "../world/index.ts";

/** "process" kills only the process. "power" takes the whole host down. */
export type CrashKind = "process" | "power";

type EngineRequest = "read" | "write";

/** The interval at which a delayed engine request is retried. */
const ENGINE_RETRY_MS = 5;

/** Unwinds the stack of a process that has just crashed. */
class Crash extends Error {
  override readonly name = "Crash";
}

/** An exception that a run throws on purpose. Any other exception fails the run. */
export class PlantedException extends TypeError {}

export interface ProcessHost {
  /** Releases the resources of the process: its links, and its disk and engine requests. */
  ended(kind: CrashKind): void;
  /** Whether an injected fault justifies an exit with this error. */
  mayEnd(error: SherdError | Error): boolean;
}

/** One process of a node. A node has at most one process at a time, and no code of a process runs after its exit. */
export class SimProcess {
  readonly name: string;
  /** A fault hook. An engine request is delayed for as long as it returns true. */
  delaysEngine: ((request: EngineRequest) => boolean) | undefined;
  delayedEngineRequests = 0;
  /** The present pause stands for a long command, which the node has announced to its peers. */
  isBusy = false;
  readonly #world: World;
  readonly #host: ProcessHost;
  #alive = true;
  #deferred: (() => void)[] | undefined;
  #pausedSinceMs = 0;
  #earlierPausesMs = 0;
  readonly #onEnd: ((kind: CrashKind) => void)[] = [];
  /** The number of calls to `env` until the process crashes, or undefined if no crash is planned. */
  #requestsLeft: number | undefined;
  #crashKind: CrashKind = "process";
  /** The name prefix of the calls that count towards the crash. */
  #crashAt = "";

  constructor(name: string, world: World, host: ProcessHost) {
    this.name = name;
    this.#world = world;
    this.#host = host;
  }

  get alive(): boolean {
    return this.#alive;
  }

  get paused(): boolean {
    return this.#deferred !== undefined;
  }

  /** The total duration of its pauses. */
  get pausedMs(): number {
    return this.#earlierPausesMs + (this.paused ? this.#world.nowMs - this.#pausedSinceMs : 0);
  }

  /** Runs an event in this process. All code of the process must run through this method. */
  run(body: () => void): void {
    if (!this.#alive) return;
    if (this.#deferred !== undefined) {
      this.#deferred.push(body);
      return;
    }
    try {
      body();
    } catch (error) {
      if (error instanceof Violation) throw error;
      if (!this.#alive && (error instanceof Crash || error instanceof SimCrashed)) return;
      // An uncaught error terminates a real process too.
      if (error instanceof SherdError && this.#host.mayEnd(error)) return this.#endItself(error);
      throw new Violation("a node does not throw", `${this.name}: ${String(error)}`, { cause: error });
    }
  }

  onEnd(listener: (kind: CrashKind) => void): void {
    this.#onEnd.push(listener);
  }

  // --- Faults

  /**
   * Crashes the process in the middle of its `count`th next call to `env`. Only calls whose names start with `at`
   * count.
   */
  crashAtRequest(count: number, kind: CrashKind, at: string): void {
    this.#requestsLeft = count;
    this.#crashKind = kind;
    this.#crashAt = at;
  }

  /** Crashes the process between two events. */
  crash(kind: CrashKind): void {
    if (this.#alive) this.#end(kind, "killed");
  }

  /** Defers all events, like SIGSTOP. */
  pause(): void {
    if (!this.paused) this.#pausedSinceMs = this.#world.nowMs;
    this.#deferred ??= [];
  }

  resume(): void {
    this.#earlierPausesMs = this.pausedMs;
    const deferred = this.#deferred ?? [];
    this.#deferred = undefined;
    this.isBusy = false;
    for (const body of deferred) this.run(body);
  }

  // --- For the interfaces that the process uses

  /** Announces a call to `env`, and throws if the process crashes at this call. */
  request(what: string): void {
    if (!this.#alive) throw new Crash(`${this.name} has ended`);
    if (this.#requestsLeft === undefined) return;
    if (!what.startsWith(this.#crashAt)) return;
    this.#requestsLeft -= 1;
    if (this.#requestsLeft > 0) return;
    this.#world.coverage.count(`crash inside ${what}`);
    this.#end(this.#crashKind, `ends inside ${what}`);
    throw new Crash(`${this.name} ends inside ${what}`);
  }

  /** Issues an engine request, immediately unless a fault delays it. */
  askEngine(request: EngineRequest, ask: () => void): void {
    if (this.delaysEngine?.(request) !== true) return ask();
    this.delayedEngineRequests += 1;
    this.#world.after(ENGINE_RETRY_MS, () => this.run(() => this.askEngine(request, ask)));
  }

  fatal(error: SherdError | Error): never {
    if (error instanceof SherdError && error.code === "SHERD_APPLY_FAILED") {
      if (!(error.cause instanceof PlantedException)) throw error.cause;
    } else if (!this.#host.mayEnd(error)) {
      throw new Violation("a node exits only because of an injected fault", `${this.name}: ${error.message}`, {
        cause: error,
      });
    }
    this.#endItself(error);
    throw new Crash(`${this.name} ended itself`);
  }

  #endItself(error: SherdError | Error): void {
    this.#world.coverage.count(`node exited: ${error instanceof SherdError ? error.code : error.name}`);
    this.#end("process", `ends itself: ${error.message}`);
  }

  #end(kind: CrashKind, why: string): void {
    this.#alive = false;
    this.#earlierPausesMs = this.pausedMs;
    this.#deferred = undefined;
    this.#world.coverage.count(`crash (${kind})`);
    this.#world.trace.event(`${this.name} ${why} (${kind})`);
    this.#host.ended(kind);
    for (const listener of this.#onEnd) listener(kind);
  }
}
