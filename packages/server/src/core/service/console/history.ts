import { DurationHistogram, SLOT_COUNT } from "../../base/index.ts";
import { commandsOf } from "../../execution/acl/index.ts";
import type { NodeApi, OrderCounts } from "../../node/index.ts";
import type { CommandStatistics } from "../statistics/index.ts";

export const HISTORY_SAMPLE_MS = 10_000;
/** The samples of one hour take at most 400 KiB. */
const SAMPLES_MAX = 360;
/** The load is recorded for this many ranges of slots, of equal size. */
const SLOT_RANGES = 128;
export const MINUTE_MS = 60_000;
const MINUTES_MAX = 10;

/** The averages of the interval that ends at `atMs`, which is a multiple of HISTORY_SAMPLE_MS on the wall clock. */
export interface Sample {
  readonly atMs: number;
  readonly requestsPerSecond: number;
  readonly errorsPerSecond: number;
  /** These two are undefined if there was no request. */
  readonly medianUs?: number | undefined;
  readonly p99Us?: number | undefined;
  readonly diskFreeBytes?: number | undefined;
  readonly writtenBytesPerSecond: number;
}

export interface LoadSample {
  readonly atMs: number;
  /** The commands per second that this node has run as a leader, for each range of slots. Empty if there were none. */
  readonly ranges: readonly number[];
}

/** The counts of one minute of the wall clock. The names of these fields are public. */
export interface MinuteCounts extends Readonly<Partial<OrderCounts>> {
  readonly endMs: number;
  /** The requests of this node's clients. */
  readonly requests: number;
  /** The requests that this node has run as the coordinator, and its clients' atomic reads of several shards. */
  readonly crossShard: number;
  /** The requests with keys in several slots that this node has run as a leader. */
  readonly multiSlot?: number | undefined;
  /** The requests that have joined others at the coordinator under `ordered-pipelines no`. */
  readonly joined?: number;
  /** The requests that have waited instead, because the coordinator was saturated. */
  readonly saturatedStalls?: number;
  /** `PathCounts` explains this. */
  readonly splittableRounds?: number;
}

export interface HistorySources {
  readonly node: Pick<NodeApi, "inspect" | "nowMs">;
  readonly statistics: CommandStatistics;
  /** The durations of gRPC calls. */
  readonly calls: ReadonlyMap<string, DurationHistogram>;
  readonly slotLoad: { readonly multiSlotRequests: number; commandsByRange(slotsPerRange: number): number[] };
}

interface Totals extends Readonly<OrderCounts> {
  readonly nowMs: number;
  readonly requests: number;
  readonly crossShard: number;
  readonly joined: number;
  readonly saturatedStalls: number;
  readonly splittableRounds: number;
  readonly multiSlot: number;
  readonly errors: number;
  readonly durations: DurationHistogram;
  readonly writtenBytes: number;
  readonly diskFreeBytes: number | undefined;
  readonly ranges: readonly number[];
}

/** Blocking commands are left out of the latency, because their duration shows only how long the client waited. */
const waitsOnPurpose = (name: string): boolean =>
  name.startsWith("wait") || name === "sherd.await" || commandsOf(name)?.[0]?.flags.includes("blocking") === true;

/** The last hour of one node, as differences between readings of its counters. It is lost when the node stops. */
export class History {
  readonly #sources: HistorySources;
  readonly #samples: { readonly sample: Sample; readonly load: LoadSample }[] = [];
  #totals: Totals;
  #minutes: readonly MinuteCounts[] = [];
  #atLastMinute: Totals;

  constructor(sources: HistorySources) {
    this.#sources = sources;
    this.#totals = this.#read();
    this.#atLastMinute = this.#totals;
  }

  /** The caller must call this whenever the wall clock reaches a multiple of HISTORY_SAMPLE_MS. */
  sample(wallMs: number): void {
    const atMs = Math.round(wallMs / HISTORY_SAMPLE_MS) * HISTORY_SAMPLE_MS;
    const [before, now] = [this.#totals, this.#read()];
    this.#totals = now;
    // The wall clock may have been set back.
    while ((this.#samples.at(-1)?.sample.atMs ?? 0) >= atMs && this.#samples.length > 0) this.#samples.pop();
    const rate = (count: number): number => Math.round((10_000 * count) / Math.max(1, now.nowMs - before.nowMs)) / 10;
    const durations = now.durations.since(before.durations);
    const sample: Sample = {
      atMs,
      requestsPerSecond: rate(now.requests - before.requests),
      errorsPerSecond: rate(now.errors - before.errors),
      ...(durations.count > 0 && { medianUs: durations.quantileUs(0.5), p99Us: durations.quantileUs(0.99) }),
      diskFreeBytes: now.diskFreeBytes,
      writtenBytesPerSecond: rate(now.writtenBytes - before.writtenBytes),
    };
    const ranges = now.ranges.map((commands, at) => rate(commands - (before.ranges[at] as number)));
    this.#samples.push({ sample, load: { atMs, ranges: ranges.some((commands) => commands > 0) ? ranges : [] } });
    if (this.#samples.length > SAMPLES_MAX) this.#samples.shift();
    if (atMs % MINUTE_MS === 0) this.#endMinute(atMs, now);
  }

  /** The last complete minutes, oldest first. */
  get minutes(): readonly MinuteCounts[] {
    return this.#minutes;
  }

  samplesAfter(afterMs: number): Sample[] {
    return this.#samples.map(({ sample }) => sample).filter(({ atMs }) => atMs > afterMs);
  }

  loadAfter(afterMs: number): LoadSample[] {
    return this.#samples.map(({ load }) => load).filter(({ atMs }) => atMs > afterMs);
  }

  #endMinute(endMs: number, now: Totals): void {
    const before = this.#atLastMinute;
    this.#atLastMinute = now;
    this.#minutes = [
      ...this.#minutes.filter((minute) => minute.endMs < endMs && minute.endMs > endMs - MINUTES_MAX * MINUTE_MS),
      {
        endMs,
        requests: now.requests - before.requests,
        crossShard: now.crossShard - before.crossShard,
        multiSlot: now.multiSlot - before.multiSlot,
        joined: now.joined - before.joined,
        saturatedStalls: now.saturatedStalls - before.saturatedStalls,
        proxiedCommands: now.proxiedCommands - before.proxiedCommands,
        directCommands: now.directCommands - before.directCommands,
        clusterStalls: now.clusterStalls - before.clusterStalls,
        splittableRounds: now.splittableRounds - before.splittableRounds,
      },
    ];
  }

  #read(): Totals {
    const { node, statistics, calls, slotLoad } = this.#sources;
    const durations = new DurationHistogram();
    for (const histogram of calls.values()) durations.add(histogram);
    let requests = durations.count;
    statistics.forEach((statistic) => {
      requests += statistic.calls;
      if (!waitsOnPurpose(statistic.name)) durations.add(statistic.durations);
    });
    let errors = 0;
    // A redirection is not a failure.
    for (const [kind, count] of statistics.errors) if (kind !== "MOVED") errors += count;
    const { wal, store, disk, coordinator, atomicReads, pathCounts } = node.inspect();
    return {
      nowMs: node.nowMs,
      requests,
      crossShard: coordinator.requests + atomicReads.reads,
      joined: pathCounts.joinedByDefault,
      saturatedStalls: pathCounts.stalls.saturated,
      ...pathCounts.order,
      splittableRounds: pathCounts.splittableRounds,
      multiSlot: slotLoad.multiSlotRequests,
      errors,
      durations,
      writtenBytes: wal.writtenBytes + store.engineWrittenBytes,
      diskFreeBytes: disk.freeBytes,
      ranges: slotLoad.commandsByRange(SLOT_COUNT / SLOT_RANGES),
    };
  }
}
