import { setTimeout as sleep } from "node:timers/promises";
import type { RoundLimits } from "../../core/archive/index.ts";
import { SherdError } from "../../core/base/index.ts";
import { timeText } from "../../terminal/output.ts";
import { essential, Failures } from "../archive/failures.ts";
import type { Selection } from "../driver/index.ts";
import type { ObjectStore } from "../objects/index.ts";
import type { ReplayOptions } from "../restore/replay-runner.ts";
import { type ArchiveMirror, CannotContinue, LastingFailure, type MirrorRound, openMirror } from "../standby/index.ts";
import { LinePrinter, type Write } from "./line-printer.ts";
import { chooseWindow, SEE_LIST, type Window, type WindowOptions } from "./window.ts";

export interface FeedOptions extends WindowOptions, Pick<ReplayOptions, "startProgress"> {
  readonly objects: ObjectStore;
  readonly selection: Selection;
  readonly allowDoubtful?: boolean | undefined;
  /** The feed ends after the current round, or at once if it has printed nothing yet. */
  readonly signal: AbortSignal;
  /** Its errors end the feed. */
  readonly write: Write;
  /** Receives a message for the operator, without a line end. */
  readonly notify: (message: string) => void;
  readonly limits?: RoundLimits | undefined;
}

export interface FeedEnd {
  /** The number of lines that are not cursors. */
  readonly changes: number;
  /** The time of the last cursor. */
  readonly timeMs: number;
  readonly wasStopped: boolean;
}

/** A round ends at each multiple of this in the log's time, so a line merges no writes that are further apart. */
const ROUND_MS = 1_000;
/** Rounds without lines print a cursor this often. */
const CURSOR_EVERY_MS = 1_000;
const POLL_MS = 200;
const RETRY_MS = 1_000;
/** A running archiver extends the archive every 3 s. */
const STALE_MS = 30_000;
const STALE_NOTICE_EVERY_MS = 60_000;
const READ = essential("read the archive");

const START_AGAIN =
  "begin again with --initial instead of --since. That replaces all of the consumer's keys, so first save what the cluster may have lost.";

export async function printChanges(options: FeedOptions): Promise<FeedEnd> {
  const { objects, since, signal, startProgress } = options;
  try {
    const window = await chooseWindow(objects, options);
    if (window.note !== "") options.notify(window.note);
    let isOpen = false;
    const isInterrupted = (): boolean => !isOpen && signal.aborted;
    const mirror = await openMirror(objects, { at: since, atTime: window.atTime, isInterrupted, startProgress });
    isOpen = true;
    try {
      return await new Feed(options, window, mirror).run();
    } finally {
      await mirror.close();
    }
  } catch (error) {
    throw withOwnAdvice(error);
  }
}

/** The mirror and the choice of a time give advice for a standby or a restore. */
function withOwnAdvice(cause: unknown): unknown {
  if (!(cause instanceof SherdError)) return cause;
  const { code, detail } = cause;
  if (cause instanceof CannotContinue) {
    const advice = `Check that this is the right archive. ${SEE_LIST} --from reads any of them, but a consumer would miss the changes in between.`;
    const text = `The feed cannot continue, because ${cause.reason}.`;
    return new LastingFailure(code, text, { cause, advice, lastResort: START_AGAIN });
  }
  if (code === "SHERD_ENTRY_UNREADABLE" || code === "SHERD_DATA_FORMAT") {
    const advice = "Upgrade this command to the cluster's release, and continue with --since.";
    return new LastingFailure(code, detail, { cause, advice });
  }
  if (cause instanceof LastingFailure && cause.lastResort !== undefined)
    return new LastingFailure(code, detail, { cause, advice: cause.advice, lastResort: START_AGAIN });
  const hasUsualAdvice = code === "SHERD_NOT_RESTORABLE" && cause.advice === new SherdError(code, "").advice;
  return hasUsualAdvice ? new SherdError(code, detail, { cause, advice: SEE_LIST }) : cause;
}

class Feed {
  readonly #options: FeedOptions;
  readonly #window: Window;
  readonly #mirror: ArchiveMirror;
  readonly #printer: LinePrinter;
  readonly #failures: Failures;
  /** The mirror has advanced since the last cursor. */
  #owesCursor = true;
  #cursorAtMs = 0;
  #staleNoticeAtMs: number = Number.NEGATIVE_INFINITY;
  #hasWarnedOfDoubt = false;

  constructor(options: FeedOptions, window: Window, mirror: ArchiveMirror) {
    this.#options = options;
    this.#window = window;
    this.#mirror = mirror;
    this.#printer = new LinePrinter(options.write, options.selection);
    this.#failures = new Failures(RETRY_MS, options.notify);
  }

  async run(): Promise<FeedEnd> {
    const [{ initial, follow, to, timeline, signal }, mirror, { toMs }] = [this.#options, this.#mirror, this.#window];
    this.#checkDoubt();
    if (initial === true) await this.#printer.load(mirror);
    await this.#printCursor();
    while (mirror.position.timeMs < toMs && !signal.aborted) {
      const round = await this.#next();
      if (round !== undefined) await this.#print(round);
      else if (follow === true) await this.#wait();
      else break;
    }
    await this.#printCursor();
    const { timeMs } = mirror.position;
    const wasStopped = signal.aborted && timeMs < toMs;
    if (!wasStopped && to === undefined && timeline === undefined) this.#noteIfStale();
    if (!wasStopped && to !== undefined && timeMs < to) {
      const detail = `The archive has whole transactions only up to ${timeText(timeMs)}, which is before --to.`;
      throw new SherdError("SHERD_NOT_RESTORABLE", detail, { advice: "Continue with --since and --follow." });
    }
    return { changes: this.#printer.count, timeMs, wasStopped };
  }

  async #next(): Promise<MirrorRound | undefined> {
    const { follow, limits } = this.#options;
    // The position's time is just before the next entry, so the quiet seconds in between cost nothing.
    const endMs = (Math.floor(this.#mirror.position.timeMs / ROUND_MS) + 1) * ROUND_MS;
    try {
      const round = await this.#mirror.next(limits, Math.min(endMs, this.#window.toMs));
      this.#failures.onSuccess(READ);
      return round;
    } catch (error) {
      const isOutage = error instanceof SherdError && error.code === "SHERD_STORAGE_UNAVAILABLE";
      if (!isOutage || follow !== true) {
        await this.#printCursor();
        throw error;
      }
      this.#failures.onFailure(READ, error);
      await sleep(RETRY_MS);
      return undefined;
    }
  }

  async #print(round: MirrorRound): Promise<void> {
    this.#checkDoubt();
    const { count } = this.#printer;
    await this.#printer.round(round);
    this.#owesCursor = true;
    if (this.#printer.count > count || performance.now() - this.#cursorAtMs >= CURSOR_EVERY_MS)
      await this.#printCursor();
  }

  async #wait(): Promise<void> {
    await this.#printCursor();
    this.#noteIfStale();
    await sleep(POLL_MS);
  }

  async #printCursor(): Promise<void> {
    if (!this.#owesCursor) return;
    await this.#printer.cursor(this.#mirror.position);
    [this.#owesCursor, this.#cursorAtMs] = [false, performance.now()];
  }

  #noteIfStale(): void {
    const { timeMs } = this.#mirror.position;
    if (Date.now() - timeMs < STALE_MS || performance.now() - this.#staleNoticeAtMs < STALE_NOTICE_EVERY_MS) return;
    this.#staleNoticeAtMs = performance.now();
    this.#options.notify(
      `warning: the archive has no writes after ${timeText(timeMs)}. Check that \`sherd backup --follow\` is running.`,
    );
  }

  #checkDoubt(): void {
    const doubt = this.#mirror.position.doubt ?? this.#window.doubt;
    if (doubt === undefined || this.#hasWarnedOfDoubt) return;
    const detail = `Some values may be wrong, also in earlier lines, because ${doubt}.`;
    if (this.#options.allowDoubtful !== true) {
      const advice =
        "Pass --allow-doubtful to go on (docs/run/archives.md#doubtful-times). Once the archive has a new base, --initial gives a consumer correct values.";
      throw new LastingFailure("SHERD_NOT_RESTORABLE", detail, { advice });
    }
    this.#hasWarnedOfDoubt = true;
    this.#options.notify(`warning: ${detail}`);
  }
}
