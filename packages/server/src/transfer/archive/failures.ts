import { SherdError } from "../../core/base/index.ts";

const OUTAGES: readonly string[] = ["SHERD_UNREACHABLE", "SHERD_SNAPSHOT_LOST", "SHERD_STORAGE_UNAVAILABLE"];
/** Only a restart reads a new password or access key, so a refusal that lasts this long is left to the supervisor. */
const REFUSED_INTERVALS_MAX = 300;
const REPORT_EVERY_MS = 60_000;

/** Something that the archiver does. */
export interface Work {
  /** A verb phrase for messages, which also identifies the work. */
  readonly what: string;
  /** Whether the archiver is of no use without it. */
  readonly isEssential: boolean;
}

export const essential = (what: string): Work => ({ what, isEssential: true });
export const optional = (what: string): Work => ({ what, isEssential: false });

/**
 * The one place that decides which failure ends the archiver. It reports all others.
 *
 * - An outage never does, and neither does any failure of optional work.
 * - A refusal of essential work does at once before the archiver has worked, because the configuration is then wrong.
 *   Later it does only if it lasts.
 * - An error that is no `SherdError` is a bug or a signal to the caller, and is always thrown.
 */
export class Failures {
  /** Set once the archiver has stored a round, or has found that another one does. */
  hasWorked = false;
  readonly #intervalMs: number;
  readonly #notify: (line: string) => void;
  readonly #reportedAtMs: Map<string, number> = new Map();
  readonly #refusedSinceMs: Map<string, number> = new Map();

  constructor(intervalMs: number, notify: (line: string) => void) {
    this.#intervalMs = intervalMs;
    this.#notify = notify;
  }

  /** Throws the error unless the archiver goes on. */
  onFailure({ what, isEssential }: Work, error: unknown): "outage" | "refusal" {
    if (!(error instanceof SherdError)) throw error;
    const [nowMs, isOutage] = [performance.now(), OUTAGES.includes(error.code)];
    if (isOutage) this.#refusedSinceMs.delete(what);
    else if (isEssential) {
      const sinceMs = this.#refusedSinceMs.get(what) ?? nowMs;
      if (!this.hasWorked || nowMs - sinceMs >= REFUSED_INTERVALS_MAX * this.#intervalMs) throw error;
      this.#refusedSinceMs.set(what, sinceMs);
    }
    if (nowMs - (this.#reportedAtMs.get(what) ?? Number.NEGATIVE_INFINITY) >= REPORT_EVERY_MS) {
      this.#reportedAtMs.set(what, nowMs);
      this.#notify(`cannot ${what}, and keeps trying: ${isOutage ? error.detail : error.message}`);
    }
    return isOutage ? "outage" : "refusal";
  }

  onSuccess({ what }: Work): void {
    this.#refusedSinceMs.delete(what);
    if (this.#reportedAtMs.delete(what)) this.#notify(`can ${what} again`);
  }
}
