import { constants, open } from "node:fs/promises";
import { join } from "node:path";
import type { FaultRecord } from "@sherd/sim/evidence";
import { runQueueWaitMs } from "@sherd/testkit";

/** This is the shortest election timeout, so a shorter stall disturbs no group. */
const STALL_MS = 500;
/** A process has stalled if it has waited for a processor for `STALL_MS` within this time. */
const WINDOW_MS = 600;
const BLOCK = new Uint8Array(4_096);

/** Measures how the host holds up the test's own process, the processes under test, and the disk. */
export class Stalls {
  readonly #record: FaultRecord;
  readonly #nowMs: () => number;
  readonly #path: string;
  readonly #windows: Map<string, { readonly pid: number; readonly fromMs: number; readonly waitMs: number }> =
    new Map();
  #writingSinceMs: number | undefined;

  /** The directory must be on the disk that the nodes use. */
  constructor(record: FaultRecord, nowMs: () => number, directory: string) {
    this.#record = record;
    this.#nowMs = nowMs;
    this.#path = join(directory, "disk-probe");
  }

  /** Call this from a timer that was due at `dueMs`. While the test's process is held up, its clients send nothing. */
  onTimer(dueMs: number): void {
    this.#addIfLong("stalled", dueMs);
    if (this.#writingSinceMs !== undefined) this.#addIfLong("disk slow", this.#writingSinceMs);
  }

  sampleProcess(host: string, pid: number): void {
    const [nowMs, waitMs] = [this.#nowMs(), runQueueWaitMs(pid)];
    if (waitMs === undefined) return;
    const window = this.#windows.get(host);
    if (window?.pid === pid) {
      const waitedMs = waitMs - window.waitMs;
      // The kernel counts a wait only when it ends, so it may have begun before the window.
      if (waitedMs >= STALL_MS) this.#record.add("stalled", { host }, Math.min(window.fromMs, nowMs - waitedMs), nowMs);
      else if (nowMs - window.fromMs < WINDOW_MS) return;
    }
    this.#windows.set(host, { pid, fromMs: nowMs, waitMs });
  }

  /** Makes one synchronous write, like a node's write-ahead log. */
  async probeDisk(): Promise<void> {
    const file = await open(this.#path, constants.O_WRONLY | constants.O_CREAT | constants.O_DSYNC);
    try {
      this.#writingSinceMs = this.#nowMs();
      await file.write(BLOCK);
      this.#addIfLong("disk slow", this.#writingSinceMs);
    } finally {
      this.#writingSinceMs = undefined;
      await file.close();
    }
  }

  #addIfLong(kind: "stalled" | "disk slow", sinceMs: number): void {
    const nowMs = this.#nowMs();
    if (nowMs - sinceMs >= STALL_MS) this.#record.add(kind, {}, sinceMs, nowMs);
  }
}

/** Each stall excuses errors and outages, so a reader must know how many there were. */
export function describeStalls(record: FaultRecord): string {
  const stalls = record
    .during({ fromMs: Number.NEGATIVE_INFINITY, untilMs: Number.POSITIVE_INFINITY })
    .filter(({ kind }) => kind === "stalled" || kind === "disk slow");
  const totalMs = stalls.reduce((sum, { fromMs, untilMs }) => sum + untilMs - fromMs, 0);
  return stalls.length === 0 ? "none" : `${stalls.length}, ${(totalMs / 1_000).toFixed(1)} s in total`;
}
