import { SherdError } from "../../core/base/index.ts";
import { describeReply, type KeyValueTarget, replyOf, type TargetReply } from "../../remote/index.ts";
import { Statistics } from "./statistics.ts";
import { OperationSource, type Workload } from "./workload.ts";

/** A run is aborted if no operation succeeds for this long, instead of letting every operation time out. */
const STALL_MS_MAX = 30_000;
const WATCH_INTERVAL_MS = 250;
/** The number of deletes that a worker has in flight during cleanup. */
const REMOVED_AT_ONCE = 64;

export interface LoadPlan {
  readonly workload: Workload;
  /** The number of measured operations per worker. */
  readonly iterations: number;
  /** The number of operations per worker before the measurement, with the same mix. */
  readonly warmup: number;
  /** The number of operations that a worker sends at once. It sends the next batch after all replies have arrived. */
  readonly pipeline: number;
  readonly seed: number;
  /** The time limit of the measurement, and separately of loading and warm-up together. Undefined for no limit. */
  readonly limitMs?: number | undefined;
}

export interface LoadResult {
  readonly statistics: Statistics;
  readonly elapsedMs: number;
  /**
   * The fraction of the measured time in which this process was busy. Near 1, the load generator was the bottleneck.
   */
  readonly generatorUtilization: number;
  /** The number of keys loaded before the measurement. It is lower than planned if loading hit the time limit. */
  readonly loadedKeys: number;
  /** True if the time limit was reached before all operations were done. */
  readonly cut: boolean;
}

type Phase = "load" | "warm-up" | "measure" | "clean up";

export interface LoadEvents {
  onPhase(phase: Phase, operations: number): void;
  /** Called every 250 ms and at the end of a phase. */
  onProgress(operations: number): void;
  /** Called with the first error if the cleanup could not delete all keys. */
  onKeysLeft(reply: string): void;
}

/** The stop condition that workers check before each batch: an explicit request or a deadline. */
export interface Stop {
  asked: boolean;
  atMs: number;
}

/**
 * Runs one worker per target. A phase starts when all workers have finished the previous one. The keys are deleted at
 * the end.
 */
export async function runLoad(
  targets: readonly KeyValueTarget[],
  plan: LoadPlan,
  events: LoadEvents,
  stop: Stop = { asked: false, atMs: Number.POSITIVE_INFINITY },
): Promise<LoadResult> {
  const workers = targets.map(
    (target, at) => new LoadWorker(target, new OperationSource(plan.workload, plan.seed, at), plan.pipeline, stop),
  );
  const limitMs = plan.limitMs ?? Number.POSITIVE_INFINITY;
  try {
    stop.atMs = performance.now() + limitMs;
    const loadedEach = Math.ceil(plan.workload.loadedKeys / workers.length);
    const loaded = await runPhase(workers, "load", loadedEach, events);
    await runPhase(workers, "warm-up", plan.warmup, events);
    const utilizationBefore = performance.eventLoopUtilization();
    const startedMs = performance.now();
    stop.atMs = startedMs + limitMs;
    const statistics = await runPhase(workers, "measure", plan.iterations, events);
    return {
      statistics,
      elapsedMs: performance.now() - startedMs,
      generatorUtilization: performance.eventLoopUtilization(utilizationBefore).utilization,
      loadedKeys: loaded.answered,
      cut: statistics.answered < plan.iterations * workers.length,
    };
  } finally {
    await removeKeys(workers, events);
  }
}

async function removeKeys(workers: readonly LoadWorker[], events: LoadEvents): Promise<void> {
  const keys = workers.reduce((sum, worker) => sum + worker.keysPut, 0);
  if (keys === 0) return;
  events.onPhase("clean up", keys);
  let removed = 0;
  const onRemoved = (count: number): void => {
    removed += count;
    events.onProgress(removed);
  };
  const failures = await Promise.all(workers.map((worker) => worker.removeKeys(onRemoved)));
  const failure = failures.find((reply) => reply !== undefined);
  if (failure !== undefined) events.onKeysLeft(describeReply(failure));
}

async function runPhase(
  workers: readonly LoadWorker[],
  phase: Phase,
  operationsEach: number,
  events: LoadEvents,
): Promise<Statistics> {
  const statistics = new Statistics();
  if (operationsEach === 0) return statistics;
  events.onPhase(phase, operationsEach * workers.length);
  const startedMs = performance.now();
  let watch: NodeJS.Timeout | undefined;
  const stalled = new Promise<never>((_, reject) => {
    watch = setInterval(() => {
      events.onProgress(statistics.answered);
      const silentMs = performance.now() - Math.max(statistics.lastSuccessMs, startedMs);
      if (silentMs > STALL_MS_MAX) reject(stallError(statistics));
    }, WATCH_INTERVAL_MS);
  });
  try {
    await Promise.race([stalled, Promise.all(workers.map((worker) => worker.run(phase, operationsEach, statistics)))]);
  } finally {
    clearInterval(watch);
  }
  events.onProgress(statistics.answered);
  if (phase === "load" && statistics.firstError !== undefined) {
    throw new SherdError("SHERD_OPERATION_FAILED", `Loading the initial keys failed: ${statistics.firstError}.`);
  }
  return statistics;
}

function stallError(statistics: Statistics): SherdError {
  const last = statistics.firstError === undefined ? "no reply at all" : `first error: ${statistics.firstError}`;
  return new SherdError("SHERD_OPERATION_FAILED", `No operation succeeded for ${STALL_MS_MAX / 1000} s (${last}).`);
}

/** Yields up to `count` items, and leaves the iterator open for the next call. */
function* take<T>(items: Iterator<T>, count: number): Generator<T> {
  for (let n = 0; n < count; n += 1) {
    const next = items.next();
    if (next.done === true) return;
    yield next.value;
  }
}

/** A closed-loop client: it sends a batch, waits for all replies, and then sends the next batch. */
class LoadWorker {
  readonly #target: KeyValueTarget;
  readonly #source: OperationSource;
  readonly #pipeline: number;
  readonly #stop: Readonly<Stop>;

  constructor(target: KeyValueTarget, source: OperationSource, pipeline: number, stop: Readonly<Stop>) {
    this.#target = target;
    this.#source = source;
    this.#pipeline = pipeline;
    this.#stop = stop;
  }

  get keysPut(): number {
    return this.#source.keysPut;
  }

  /** Deletes this worker's keys. Stops at the first failure and returns it. */
  async removeKeys(onRemoved: (count: number) => void): Promise<TargetReply | undefined> {
    const keys = this.#source.putKeys();
    for (;;) {
      const batch = [...take(keys, REMOVED_AT_ONCE)];
      if (batch.length === 0) return undefined;
      const replies = await Promise.all(batch.map((key) => replyOf((done) => this.#target.delete(key, done))));
      const failure = replies.find(({ type }) => type !== "deleted");
      if (failure !== undefined) return failure;
      onRemoved(batch.length);
    }
  }

  run(phase: Phase, operations: number, statistics: Statistics): Promise<void> {
    return new Promise((resolve) => {
      let left = operations;
      let outstanding = 0;
      const answered = (): void => {
        outstanding -= 1;
        if (outstanding === 0) batch();
      };
      const batch = (): void => {
        const over = this.#stop.asked || performance.now() >= this.#stop.atMs;
        outstanding = over ? 0 : Math.min(this.#pipeline, left);
        left -= outstanding;
        if (outstanding === 0) resolve();
        for (let i = outstanding; i > 0; i -= 1) this.#issue(phase === "load", statistics, answered);
      };
      batch();
    });
  }

  #issue(putsOnly: boolean, statistics: Statistics, answered: () => void): void {
    const source = this.#source;
    const operation = putsOnly ? source.nextPut() : source.next();
    const key = source.key;
    const startedMs = performance.now();
    if (operation === "put") {
      this.#target.put(key, source.value, (reply) => {
        statistics.record("put", reply, startedMs, performance.now());
        if (reply.type === "stored") source.stored(key);
        answered();
      });
    } else if (operation === "get") {
      this.#target.get(key, (reply) => {
        statistics.record("get", reply, startedMs, performance.now());
        answered();
      });
    } else {
      this.#target.delete(key, (reply) => {
        statistics.record("delete", reply, startedMs, performance.now());
        answered();
      });
    }
  }
}
