import { TICK_MS } from "../../base/index.ts";
import type { LinkReport } from "../../replication/messages/index.ts";
import { QUIESCENT_TICK_INTERVAL } from "../tick-schedule.ts";
import type { ProcessStalls } from "./process-stalls.ts";

/** The receiver relies on this interval, so it is part of the protocol. */
export const REPORT_INTERVAL_MS = 500;
/** Linux retransmits a lost packet after at least 200 ms. This many such delays within the window are a fault. */
const DELAYS = { lateMs: 180, count: 5, windowMs: 30_000 } as const;
/** A delay of this length causes an election. */
const OUTAGES = { lateMs: 1_000, count: 2, windowMs: 120_000 } as const;
/** A link is faulty for this long after the delay that has reached one of those counts. */
const FAULTY_MS = 20_000;
/** Stalls excuse a delay of up to this many times their measured length. */
const STALL_FACTOR = 3;
/** The measurement misses at most this much: in each of the two processes, the time until its next tick. */
const UNMEASURED_STALL_MS_MAX = 2 * QUIESCENT_TICK_INTERVAL * TICK_MS;
/** A stall of this length can close the connection. */
const CLOSING_STALL_MS = 3_000;
/** The backoff, the dial and the handshake that follow take at most this long on a working link. */
const RECONNECT_MS_MAX = 4_000;
/** A stall shows only as far as it overlaps a tick, so even this little may explain a short delay. */
const DOUBTFUL_STALL_MS = 25;
/** A link that carries this much, which is 1 Mbit/s, may be full. */
const LOADED_BYTES_PER_MS = 125;
const LOADED_MS = 3_000;

interface Delay {
  readonly atMs: number;
  readonly lateMs: number;
  /** The total of both processes' stalls before the delay. */
  readonly stalledMs: number;
}

const excusedMsOf = (stalledMs: number): number =>
  stalledMs >= CLOSING_STALL_MS
    ? stalledMs + RECONNECT_MS_MAX
    : Math.min(STALL_FACTOR * stalledMs, stalledMs + UNMEASURED_STALL_MS_MAX);

const countOf = (delays: readonly Delay[], kind: typeof DELAYS | typeof OUTAGES, nowMs: number): number =>
  delays.filter(({ atMs, lateMs }) => lateMs >= kind.lateMs && nowMs - atMs < kind.windowMs).length;

/**
 * Judges the link to one process of a peer by when its reports arrive. They share their stream with Raft's messages,
 * so they show short outages, lost packets and dropped large packets, whether or not the connection breaks.
 */
export class LinkRecord {
  report: LinkReport;
  heardMs: number;
  roundTripMs: number = Number.POSITIVE_INFINITY;
  readonly #stalls: ProcessStalls;
  #stalledMsAtReport: number;
  #bytesSinceReport = 0;
  /** The transmission of the data since the last report can have taken until this time. */
  #busyUntilMs: number;
  #loadedUntilMs = Number.NEGATIVE_INFINITY;
  #faultyUntilMs = Number.NEGATIVE_INFINITY;
  /** These delays wait for another report, which may tell of a stall just before the late one was written. */
  readonly #suspected: Delay[] = [];
  #delays: (Delay & { readonly isDoubtful: boolean })[] = [];

  constructor(stalls: ProcessStalls, report: LinkReport, nowMs: number) {
    this.#stalls = stalls;
    this.report = report;
    this.heardMs = nowMs;
    this.#busyUntilMs = nowMs;
    this.#stalledMsAtReport = this.#stalledMs;
  }

  get #stalledMs(): number {
    return this.#stalls.totalMs + this.report.stalledMs;
  }

  countBytes(bytes: number, nowMs: number): void {
    this.#bytesSinceReport += bytes;
    this.#busyUntilMs = Math.min(nowMs, this.#busyUntilMs + bytes / LOADED_BYTES_PER_MS);
  }

  receive(report: LinkReport, nowMs: number): void {
    const lateMs = nowMs - Math.max(this.heardMs + REPORT_INTERVAL_MS, this.#busyUntilMs);
    if (lateMs >= DELAYS.lateMs) this.#suspected.push({ atMs: nowMs, lateMs, stalledMs: this.#stalledMsAtReport });
    if (this.#hasMuchData) this.#loadedUntilMs = nowMs + LOADED_MS;
    this.report = report;
    this.heardMs = nowMs;
    this.#busyUntilMs = nowMs;
    this.#bytesSinceReport = 0;
    this.#stalledMsAtReport = this.#stalledMs;
  }

  /** Call this in a tick, when the stalls of this process are known. `roundTripMs` is the transport's measurement. */
  update(nowMs: number, roundTripMs: number = Number.POSITIVE_INFINITY): void {
    // The queues of a full link lengthen its round trip, and would do so for any leader.
    const mayBeFull = this.isLoaded(nowMs) || this.report.isLoaded;
    this.roundTripMs = mayBeFull ? Math.min(this.roundTripMs, roundTripMs) : roundTripMs;
    while ((this.#suspected[0]?.atMs ?? this.heardMs) < this.heardMs) {
      const delay = this.#suspected.shift() as Delay;
      const stalledMs = this.#stalledMs - delay.stalledMs;
      const unexplainedMs = delay.lateMs - excusedMsOf(stalledMs);
      if (unexplainedMs <= 0) continue;
      const isShort = delay.lateMs < OUTAGES.lateMs && unexplainedMs < DELAYS.lateMs;
      const isDoubtful = isShort && stalledMs >= DOUBTFUL_STALL_MS;
      this.#delays = [...this.#delays.filter(({ atMs }) => nowMs - atMs < OUTAGES.windowMs), { ...delay, isDoubtful }];
      // Doubtful delays cannot begin a fault, but they prolong one.
      const counted = this.#delays.filter((one) => !one.isDoubtful || this.isFaultyInbound(nowMs));
      if ([DELAYS, OUTAGES].some((kind) => countOf(counted, kind, nowMs) >= kind.count))
        this.#faultyUntilMs = nowMs + FAULTY_MS;
    }
  }

  isLoaded(nowMs: number): boolean {
    return this.#hasMuchData || nowMs < this.#loadedUntilMs;
  }

  get #hasMuchData(): boolean {
    return this.#bytesSinceReport >= LOADED_BYTES_PER_MS * REPORT_INTERVAL_MS;
  }

  /** Whether the direction from the peer to this node is faulty. */
  isFaultyInbound(nowMs: number): boolean {
    return nowMs < this.#faultyUntilMs;
  }

  /** Whether the link is far from faulty. The margin keeps a fault of all links from being blamed on the first node. */
  isReliable(nowMs: number): boolean {
    if (this.report.isFaulty || this.isFaultyInbound(nowMs)) return false;
    return countOf(this.#delays, OUTAGES, nowMs) === 0 && countOf(this.#delays, DELAYS, nowMs) <= 1;
  }
}
