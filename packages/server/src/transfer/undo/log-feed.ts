import { setImmediate } from "node:timers/promises";
import {
  endLsnOf,
  extendedTo,
  type Mirror,
  type MirroredSegment,
  readRuns,
  type SegmentHeader,
} from "../../core/archive/index.ts";
import { lsnAt, SherdError } from "../../core/base/index.ts";
import type { ArchivedCluster } from "../archive/types.ts";
import type { ReplayRunner } from "../restore/replay-runner.ts";
import { CannotContinue, type TimelineTail } from "../standby/mirror-tail.ts";
import { LiveLog } from "./live-log.ts";

const NO_END = Number.POSITIVE_INFINITY;

export interface FeedOptions {
  readonly mirror: Mirror;
  readonly tail: TimelineTail;
  readonly cluster: ArchivedCluster;
  readonly runner: ReplayRunner;
  /** How long the replay may stand still while it waits for the cluster. */
  readonly timeoutMs: number;
  /** Is called before the mirror advances. */
  readonly beforeStep: () => Promise<void>;
}

/** Feeds a mirror with the archive's segments, and then with the logs of the live cluster. */
export class LogFeed {
  readonly #options: FeedOptions;
  #newest: SegmentHeader | undefined;
  #live: LiveLog | undefined;
  /** The segments from the live logs for which the mirror may ask again. */
  readonly #kept: Map<number, MirroredSegment> = new Map();
  #progress = { timeMs: 0, atMs: 0 };
  #last: Promise<void> = Promise.resolve();
  #next: Promise<void> | undefined;

  constructor(options: FeedOptions) {
    this.#options = options;
  }

  /** Must not be called after `catchUp`. */
  async advanceTo(toMs: number): Promise<void> {
    for (let number = await this.#advance(toMs); number !== undefined; number = await this.#advance(toMs))
      await this.#supply(number);
  }

  /** Resolves when the mirror has applied all that was committed before the call. After a failure, all calls reject. */
  catchUp(): Promise<void> {
    this.#next ??= this.#last.then(() => {
      this.#next = undefined;
      return this.#reachPresent();
    });
    this.#last = this.#next;
    return this.#next;
  }

  /** Resolves when the mirror is not being fed. */
  async idle(): Promise<void> {
    await Promise.allSettled([this.#last]);
  }

  async #reachPresent(): Promise<void> {
    this.#live?.restart();
    this.#progress.atMs = performance.now();
    for (;;) {
      const number = (await this.#advance(NO_END)) as number;
      const { point } = this.#options.mirror;
      if (this.#live?.ends?.every(({ group, index }) => endLsnOf(point, group) >= lsnAt(index + 1)) === true) return;
      await this.#supply(number);
    }
  }

  async #advance(toMs: number): Promise<number | undefined> {
    const { mirror, runner, beforeStep } = this.#options;
    await setImmediate();
    runner.checkInterrupt();
    await beforeStep();
    return runner.run(mirror.advance({ toMs }));
  }

  async #supply(number: number): Promise<void> {
    const { mirror, tail } = this.#options;
    const isLive = this.#live !== undefined && number > tail.last.number;
    mirror.add(this.#kept.get(number) ?? (isLive ? await this.#readLive(number) : await this.#readArchive(number)));
    for (const kept of this.#kept.keys()) if (kept < mirror.oldestSegment) this.#kept.delete(kept);
  }

  async #readArchive(number: number): Promise<MirroredSegment> {
    const { tail, cluster } = this.#options;
    const segment = await tail.read(number);
    if (segment instanceof SherdError) {
      const detail = `The writes since the window are not all known: ${segment instanceof CannotContinue ? `${segment.reason}.` : segment.detail}`;
      throw new SherdError(segment.code, detail, { advice: "`sherd backup --verify` checks the archive." });
    }
    if (segment !== undefined) {
      const { header, runs } = segment;
      if (number === tail.last.number) this.#newest = header;
      return { number, state: header.state, map: tail.timeline.mapOf(header), runs: [...readRuns(runs)] };
    }
    const newest = this.#newest as SegmentHeader;
    const state = extendedTo(newest.state, tail.head?.id === newest.id ? tail.head.restorableToMs : 0);
    this.#live = new LiveLog(cluster, state, tail.timeline.mapOf(newest));
    return this.#readLive(number);
  }

  async #readLive(number: number): Promise<MirroredSegment> {
    const { mirror, timeoutMs } = this.#options;
    const [live, { timeMs }, nowMs] = [this.#live as LiveLog, mirror.point, performance.now()];
    if (timeMs > this.#progress.timeMs) this.#progress = { timeMs, atMs: nowMs };
    else if (nowMs - this.#progress.atMs >= timeoutMs) {
      const detail = `The cluster's logs could not be followed for ${timeoutMs / 1_000} s. ${live.outage?.detail ?? ""}`;
      const advice = "Check `sherd status`. Then run the command again, or wait longer with --timeout.";
      throw new SherdError("SHERD_OPERATION_FAILED", detail.trim(), { advice });
    }
    const segment = await live.next(number);
    this.#kept.set(number, segment);
    return segment;
  }
}
