import { coverageProbe, databaseOf, latin1Bytes, type Slot } from "../../../base/index.ts";
import type { Env } from "../../../env/index.ts";
import type { MissObserver, RowToFetch } from "../../../storage/store/index.ts";
import type { PopObserver, PoppedEnd, QueueEnd } from "../../commands/index.ts";
import type { CommandState } from "../running/command-state.ts";
import { CountedKeys } from "./counted-keys.ts";
import { type KeyPattern, KeyPatterns, patternOf } from "./key-patterns.ts";
import { ID_BYTES_MAX, QueueRows } from "./queue-rows.ts";
import { readOnlyContextOf } from "./read-only-context.ts";

/** This many of a queue's next jobs are kept in memory. A round starts when a quarter of them have been popped. */
const QUEUE_WINDOW_JOBS = 512;
/** A queue with less than this part of a window left was probably written recently. */
const BACKLOG_FRACTION_MIN = 1 / 16;
/** A further queue is followed only when one of these has had no pop for IDLE_POPS pops of the others. */
const QUEUES_MAX = 64;
/** Pops are no longer watched when this many have passed without a cache miss or a fetch ahead. */
const IDLE_POPS = 4_096;
/**
 * A missing key is compared with the last RECENT_IDS ids of each of these samples: all pops, every 8th and every 64th. A
 * job may end a thousand pops after it began, and a few matches are enough to learn a pattern.
 */
const SAMPLE_STRIDES = [1, 8, 64] as const;
const RECENT_IDS = 24;
/** The ids are forgotten after this many cache misses without a pop. */
const MISSES_PER_POP_MAX = 1_024;
/** The windows of all queues together hold about this much. */
const WINDOWS_BYTES: number = 8 * 1024 * 1024;
/** A round fetches the queue's own pages in at most this many steps, and likewise the rows of the jobs. */
const STEPS_MAX = 6;
/** The keys of new jobs should not exist, so a fetch of them ends after this many bytes. */
const NEW_KEYS_BYTES: number = 64 * 1024;

class Queue {
  readonly end: QueueEnd;
  readonly patterns: KeyPatterns = new KeyPatterns();
  /** The number of next jobs to keep in memory. It is smaller if the jobs are large. */
  window: number;
  /** The number of next jobs that rounds have covered. A script that restarts pops twice, so it can be too low. */
  covered = 0;
  /** The number of its last pop among those of all queues. */
  lastPop = 0;
  /** The number of ids that it has given out. */
  ids = 0;
  /** The round in progress, which yields the rows to fetch. */
  round: Generator<RowToFetch[], void> | undefined;
  isFetching = false;
  /** What the round may still read. */
  readonly budget: { bytesLeft: number } = { bytesLeft: 0 };

  constructor(end: QueueEnd, window: number) {
    this.end = end;
    this.window = window;
  }
}

/**
 * Reads ahead in job queues. A consumer pops an id from a list or sorted set, and then uses a key that it derives from
 * the id, in the same script or in a later command. In a backlog, each job would wait for the disk.
 *
 * A cache miss on a key that contains a recently popped id shows how the keys are derived. From then on, *rounds* read
 * the queue's next ids, and fetch their keys together. The rows are not pinned, and no command waits for them. Like a
 * look-ahead, a round has a read-only context of its own and counts no access. Pops are watched only after a cache miss,
 * so a warm shard does none of this.
 */
export class QueueReadAhead implements PopObserver, MissObserver {
  readonly #env: Env;
  readonly #state: CommandState;
  readonly #windowMax: number;
  #rows: QueueRows | undefined;
  readonly #queues: Map<string, Queue> = new Map();
  /** The queues whose rounds can start or continue. */
  readonly #due: Set<Queue> = new Set();
  /** The recent ids and their queues, in one ring for each of SAMPLE_STRIDES. */
  readonly #recent: Map<number, { readonly id: string; readonly queue: Queue }> = new Map();
  readonly #nextInRing: number[] = [];
  readonly #countedKeys: CountedKeys = new CountedKeys();
  /** The keys of new jobs that the next `run` fetches. */
  #newKeys: RowToFetch[] | undefined;
  #pops = 0;
  #popsAtLastMiss = 0;
  #missesSincePop = 0;

  constructor(env: Env, state: CommandState, windowJobs: number = QUEUE_WINDOW_JOBS) {
    this.#env = env;
    this.#state = state;
    this.#windowMax = windowJobs;
  }

  onMiss(slot: Slot, key: string | undefined): void {
    this.#state.context.pops = this;
    this.#popsAtLastMiss = this.#pops;
    if (key === undefined || this.#recent.size === 0) return;
    this.#newKeys = this.#countedKeys.onMiss(slot, key) ?? this.#newKeys;
    this.#missesSincePop += 1;
    if (this.#missesSincePop > MISSES_PER_POP_MAX) this.#recent.clear();
    for (const { id, queue } of this.#recent.values()) {
      const pattern = patternOf(databaseOf(slot), key, id);
      if (pattern === undefined || !queue.patterns.add(pattern, id)) continue;
      queue.covered = 0;
      this.#due.add(queue);
    }
  }

  onPop(slot: Slot, key: Uint8Array, end: PoppedEnd, element: Uint8Array, countLeft: number): void {
    this.#pops += 1;
    if (this.#pops - this.#popsAtLastMiss > IDLE_POPS) return this.#stopWatching();
    const queue = countLeft < this.#windowMax * BACKLOG_FRACTION_MIN ? undefined : this.#queueOf(slot, key, end);
    if (queue === undefined) return;
    queue.lastPop = this.#pops;
    this.#missesSincePop = 0;
    queue.covered = Math.max(0, queue.covered - 1);
    if (4 * queue.covered <= 3 * queue.window && queue.covered < countLeft) this.#due.add(queue);
    if (element.length === 0 || element.length > ID_BYTES_MAX) return;
    // Each queue counts for itself, because queues that take turns could otherwise miss a sample for ever.
    queue.ids += 1;
    const sample = SAMPLE_STRIDES.findLastIndex((stride) => queue.ids % stride === 0);
    const at = (this.#nextInRing[sample] = ((this.#nextInRing[sample] ?? 0) + 1) % RECENT_IDS);
    this.#recent.set(sample * RECENT_IDS + at, { id: this.#env.latin1(element), queue });
  }

  #queueOf(slot: Slot, key: Uint8Array, end: PoppedEnd): Queue | undefined {
    const keyText = this.#env.latin1(key);
    const name = `${slot} ${end.kind} ${end.isLast} ${keyText}`;
    const known = this.#queues.get(name);
    if (known !== undefined) return known;
    if (this.#queues.size >= QUEUES_MAX) this.#forgetIdleQueues();
    if (this.#queues.size >= QUEUES_MAX) return undefined;
    // The first window is small, because the jobs may be large.
    const queue = new Queue({ ...end, slot, key: latin1Bytes(keyText) }, Math.ceil(this.#windowMax / 4));
    this.#queues.set(name, queue);
    return queue;
  }

  #forgetIdleQueues(): void {
    for (const [name, { lastPop }] of this.#queues) if (this.#pops - lastPop > IDLE_POPS) this.#queues.delete(name);
  }

  #stopWatching(): void {
    this.#state.context.pops = undefined;
    this.#queues.clear();
    this.#due.clear();
    this.#recent.clear();
  }

  /** Starts or continues the rounds that are due. Call this between commands. */
  run(): void {
    if (this.#newKeys !== undefined) this.#fetchNewKeys(this.#newKeys);
    if (this.#due.size === 0) return;
    const { keyspace, exceptions } = this.#state;
    const due = [...this.#due];
    this.#due.clear();
    for (const queue of due) {
      try {
        if (!queue.isFetching) keyspace.withoutCountingAccesses(() => this.#continueRound(queue));
      } catch (error) {
        exceptions.contain(error, "lookAhead", "queue", keyspace.group);
        return this.#stopWatching();
      }
    }
  }

  #fetchNewKeys(rows: readonly RowToFetch[]): void {
    this.#newKeys = undefined;
    this.#state.keyspace.fetch(rows, (pins) => pins.release(), "ahead", { bytesLeft: NEW_KEYS_BYTES });
  }

  #continueRound(queue: Queue): void {
    queue.round ??= this.#round(queue);
    const step = queue.round.next();
    if (step.done === true) {
      queue.round = undefined;
      return;
    }
    coverageProbe("state machine: queue is read ahead");
    queue.isFetching = true;
    this.#popsAtLastMiss = this.#pops;
    // The keyspace may have been replaced when the rows arrive, so only the next `run` continues.
    const arrived = (pins: { release(): void }): void => {
      pins.release();
      queue.isFetching = false;
      this.#due.add(queue);
    };
    this.#state.keyspace.fetch(step.value, arrived, "ahead", queue.budget);
  }

  *#round(queue: Queue): Generator<RowToFetch[], void> {
    const { budget } = queue;
    const bytesMax = WINDOWS_BYTES / Math.max(2, this.#queues.size) / 2;
    budget.bytesLeft = bytesMax;
    const { count, ids } = yield* this.#readElements(queue, bytesMax);
    yield* this.#readJobs(queue, ids);
    const bytesPerJob = (bytesMax - budget.bytesLeft) / Math.max(1, count);
    // The jobs of a quarter of the next window take half of a round's budget.
    const window = budget.bytesLeft <= 0 ? queue.window / 4 : Math.min(2 * queue.window, (2 * bytesMax) / bytesPerJob);
    queue.window = Math.max(1, Math.min(this.#windowMax, Math.floor(window)));
  }

  *#readElements(queue: Queue, bytesMax: number): Generator<RowToFetch[], { count: number; ids: readonly string[] }> {
    this.#rows ??= new QueueRows(this.#state, readOnlyContextOf(this.#env, this.#state, this.#state.scripts));
    for (let steps = 0; steps < STEPS_MAX && queue.budget.bytesLeft > 0; steps += 1) {
      if (queue.covered >= queue.window) break;
      const next = this.#rows.nextElements(queue.end, queue.covered, queue.window, bytesMax);
      if (Array.isArray(next)) yield next;
      else {
        queue.covered += next.count;
        return next;
      }
    }
    // The consumers read these elements themselves.
    queue.covered = Math.max(queue.covered, queue.window);
    return { count: 0, ids: [] };
  }

  *#readJobs(queue: Queue, ids: readonly string[]): Generator<RowToFetch[], void> {
    if (ids.length === 0) return;
    const patterns = queue.patterns.confirmed;
    const fruitful = new Set<KeyPattern>();
    for (let steps = 0; steps < STEPS_MAX && queue.budget.bytesLeft > 0; steps += 1) {
      const rows: RowToFetch[] = [];
      for (const id of ids) {
        for (const pattern of patterns) {
          const { length } = rows;
          this.#rows?.addMissingRows(pattern, id, rows);
          if (rows.length > length) fruitful.add(pattern);
        }
      }
      if (rows.length === 0) break;
      yield rows;
    }
    queue.patterns.endRound(fruitful);
  }
}
