import type { SimFile } from "./file.ts";

/** The window of docs/guide/guarantees.md. It is not derived from the server's constants, which it checks. */
const WINDOW_MS = 200;
/** The window grows by the time that a write of the position takes beyond this. */
const POSITION_WRITE_MS_MAX = 50;

interface FrameWrite {
  readonly file: SimFile;
  readonly position: number;
  readonly length: number;
  /** When the write completed. It is infinite after a crash, until a later frame leaves the window. */
  atMs: number;
}

/**
 * The frames that the WAL has written in the last 200 ms. After a crash it cannot tell damage to them from a torn write,
 * so that damage is undone. This depends only on times, and not on what the position's file says.
 */
export class RecentFrames {
  readonly #clockMs: () => number;
  readonly #writes: FrameWrite[] = [];
  #stalledMs = 0;
  #positionWriteSinceMs: number | undefined;

  /** `clockMs` is the monotonic clock of the running process, without its pauses. */
  constructor(clockMs: () => number) {
    this.#clockMs = clockMs;
  }

  onFrameWritten(file: SimFile, position: number, length: number): void {
    this.#expire();
    this.#writes.push({ file, position, length, atMs: this.#nowMs });
  }

  onPositionWriteBegun(): void {
    this.#positionWriteSinceMs = this.#clockMs();
  }

  onPositionWriteEnded(): void {
    this.#stalledMs += this.#overdueMs;
    this.#positionWriteSinceMs = undefined;
  }

  onCrash(): void {
    this.#expire();
    this.#positionWriteSinceMs = undefined;
    for (const write of this.#writes) write.atMs = Number.POSITIVE_INFINITY;
  }

  undoDamage(): void {
    for (const { file, position, length } of this.#writes) file.repair(position, length);
  }

  get #overdueMs(): number {
    const sinceMs = this.#positionWriteSinceMs;
    return sinceMs === undefined ? 0 : Math.max(0, this.#clockMs() - sinceMs - POSITION_WRITE_MS_MAX);
  }

  get #nowMs(): number {
    return this.#clockMs() - this.#stalledMs - this.#overdueMs;
  }

  #expire(): void {
    const untilMs = this.#nowMs - WINDOW_MS;
    let expired = 0;
    for (const [at, { atMs }] of this.#writes.entries()) {
      if (atMs < untilMs) expired = at + 1;
      else if (Number.isFinite(atMs)) break;
    }
    this.#writes.splice(0, expired);
  }
}
