import { type LogRun, type Marker, MarkerFinder, Rounds, type RoundsState } from "sherd/core/archive";
import { type GroupId, index } from "sherd/core/base";
import type { ClusterMap } from "sherd/core/replication/cluster";
import type { Random, World } from "../world/index.ts";
import type { ArchivedNodes, Task } from "./nodes.ts";
import type { BaseRows } from "./restore.ts";

export interface Segment {
  readonly runs: readonly LogRun[];
  readonly markers: readonly Marker[];
  readonly state: RoundsState;
  readonly map: ClusterMap;
  /** The virtual time at which it was stored. */
  readonly storedMs: number;
}

export interface Base {
  readonly rows: BaseRows;
  readonly firstSegment: number;
  readonly lastSegment: number;
  readonly fromMs: number;
}

/** What the object store has of one timeline. */
export interface Timeline {
  readonly segments: Segment[];
  readonly bases: Base[];
}

interface BaseInProgress {
  readonly rows: Map<GroupId, readonly Uint8Array[]>;
  readonly firstSegment: number;
  isCopied: boolean;
}

const ROUND_PAUSE_MS = [1, 400] as const;
const RECOVERY_SLOWDOWN = 15;
/** Pauses between two groups let batches and moves pass between their reads or snapshots. */
const GROUP_PAUSES_MS = [0, 0, 20, 150] as const;
const READ_BYTES = [300, 4_000, 1_000_000] as const;
const DOWN_MS = [10, 1_500] as const;
/** The first two apply to each read, and the others to each round. */
const CRASH_PROBABILITY = 0.01;
const FULL_SEGMENT_PROBABILITY = 0.1;
const SLOW_ROUND_PROBABILITY = 0.5;
const NEW_BASE_PROBABILITY = 0.3;

/** Does the I/O of `sherd backup --follow` for the production `Rounds`, with an object store in memory. */
export class Archiver {
  readonly timelines: Timeline[] = [];
  /** The archiver crashes only during the faults. Its rounds are rare while the cluster recovers, when little is written. */
  phase: "faults" | "recovery" | "checks" = "faults";
  readonly #slowdown: number;
  readonly #world: World;
  readonly #random: Random;
  readonly #nodes: ArchivedNodes;
  #timeline: Timeline = { segments: [], bases: [] };
  #rounds: Rounds = new Rounds();
  #finder: MarkerFinder = new MarkerFinder();
  #unstored: LogRun[] = [];
  #base: BaseInProgress | undefined;

  /** The pauses between rounds are `slowdown` times as long as usual. */
  constructor(world: World, nodes: ArchivedNodes, slowdown = 1) {
    this.#slowdown = slowdown;
    this.#world = world;
    this.#random = world.random.stream("archiver");
    this.#nodes = nodes;
  }

  /** The newest restorable time of the current timeline. */
  get restorableToMs(): number | undefined {
    const { segments, bases } = this.#timeline;
    const toMs = segments.at(-1)?.state.restorableToMs ?? 0;
    return bases.some(({ fromMs }) => fromMs <= toMs) ? toMs : undefined;
  }

  start(): void {
    this.timelines.push(this.#timeline);
    drive(this.#follow());
  }

  *#follow(): Task {
    for (;;) {
      const positions = this.#timeline.segments.at(-1)?.state.positions ?? [];
      this.#nodes.renewLease(new Map(positions.map((at) => [at.group, index(at.index + 1)])), this.restorableToMs ?? 0);
      const slowdown = this.phase === "recovery" ? RECOVERY_SLOWDOWN : this.#slowdown;
      yield* this.#sleep(slowdown * this.#random.between(...ROUND_PAUSE_MS));
      yield* this.#round();
      if (this.#rounds.broken === undefined) continue;
      this.#note(`new timeline, because ${this.#rounds.broken}`);
      this.#timeline = { segments: [], bases: [] };
      this.timelines.push(this.#timeline);
      this.#loadStoredState();
    }
  }

  *#round(): Task {
    const copied = this.#base?.isCopied === true ? this.#base : undefined;
    const map = yield* this.#nodes.map();
    if (map === undefined || !this.#rounds.begin(map) || !(yield* this.#readLogs(map, copied === undefined))) return;
    const laterMap = yield* this.#nodes.map();
    if (laterMap === undefined || !this.#rounds.end(laterMap)) return;
    if (this.#rounds.completedMap !== map) this.#note("deferred a round");
    this.#store(this.#rounds.completedMap ?? this.#timeline.segments.at(-1)?.map ?? map);
    const { bases, segments } = this.#timeline;
    const fromMs = this.#rounds.baseUsableFromMs();
    if (copied !== undefined && fromMs !== undefined) {
      bases.push({ ...copied, lastSegment: segments.length - 1, fromMs });
      this.#base = undefined;
      this.#note(`base usable from ${fromMs}`);
    }
    if (this.#base === undefined && (bases.length === 0 || this.#random.chance(NEW_BASE_PROBABILITY)))
      drive(this.#copyBase());
  }

  /** Returns false if the round must be abandoned. */
  *#readLogs(map: ClusterMap, mayDefer: boolean): Task<boolean> {
    const random = this.#random;
    const isSlow = mayDefer && random.chance(SLOW_ROUND_PROBABILITY);
    for (let pending = this.#rounds.pending(); pending.length > 0; pending = this.#rounds.pending()) {
      const { group, from } = random.pick(isSlow ? pending.slice(0, 1) : pending);
      const read = yield* this.#nodes.readLog(group, from, isSlow ? READ_BYTES[0] : random.pick(READ_BYTES));
      if (read === undefined) return false;
      const run = this.#rounds.accept(group, read);
      if (run !== undefined) this.#unstored.push(run);
      if (run !== undefined && random.chance(FULL_SEGMENT_PROBABILITY)) this.#store(map);
      if (this.phase === "faults" && random.chance(CRASH_PROBABILITY)) {
        this.#note("killed");
        this.#loadStoredState();
        yield* this.#sleep(random.between(...DOWN_MS));
        return false;
      }
      if (isSlow) this.#rounds.defer();
      yield* this.#sleep(random.pick(GROUP_PAUSES_MS));
    }
    return true;
  }

  *#copyBase(): Task {
    const base: BaseInProgress = { rows: new Map(), firstSegment: this.#timeline.segments.length, isCopied: false };
    this.#base = base;
    for (const group of this.#rounds.groups) {
      while (this.#base === base && !base.rows.has(group) && this.#rounds.groups.includes(group)) {
        const chunks = yield* this.#nodes.copyRows(group);
        if (chunks !== undefined) base.rows.set(group, chunks);
        yield* this.#sleep(this.#random.pick(GROUP_PAUSES_MS));
      }
    }
    base.isCopied = true;
  }

  #store(map: ClusterMap): void {
    const runs = this.#unstored.splice(0);
    const markers = runs.flatMap((run) => this.#finder.find(run));
    const { state } = this.#rounds;
    this.#timeline.segments.push({ runs, markers, state, map, storedMs: this.#world.nowMs });
    this.#note(`segment restorable to ${state.restorableToMs}`);
  }

  #loadStoredState(): void {
    this.#rounds = new Rounds(this.#timeline.segments.at(-1)?.state);
    this.#finder = new MarkerFinder();
    this.#unstored = [];
    this.#base = undefined;
  }

  #note(event: string): void {
    this.#world.trace.event(`archiver: ${event}`);
    this.#world.coverage.count(`archiver: ${event.replaceAll(/\d+/g, "#")}`);
  }

  *#sleep(ms: number): Task {
    yield (resume) => this.#world.after(ms, resume);
  }
}

function drive(task: Task): void {
  const step = task.next();
  if (step.done !== true) step.value(() => drive(task));
}
