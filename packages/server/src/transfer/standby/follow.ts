import { randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { SherdError } from "../../core/base/index.ts";
import { addressText, type RespAddress } from "../../remote/address.ts";
import { timeText } from "../../terminal/output.ts";
import { essential, Failures } from "../archive/failures.ts";
import { countOfKeys, databasesToRead, OutageTimeout, Source, type Store } from "../data/index.ts";
import type { ObjectStore } from "../objects/index.ts";
import { RELOAD_STANDBY } from "../replay/index.ts";
import { LastingFailure } from "./changes/index.ts";
import { readCheckpoint, type StandbyCheckpoint } from "./checkpoint.ts";
import { demoteOnce, siteOfSource } from "./demotion.ts";
import { type Notify, ProgressReporter } from "./follow-progress.ts";
import { openMirror } from "./mirror.ts";
import type { ArchiveMirror, MirrorPosition, MirrorRound } from "./mirror-types.ts";
import { mustNotHaveDiverged, PROMOTE_AS_IT_IS, StaleCheckpoint, StandbyTarget, withStandbyStore } from "./target.ts";
import { currentMapOf, isPassingRefusal, wasStandby } from "./target-checks.ts";
import { mustSuit, setUpTarget } from "./target-setup.ts";
import { TargetWriter } from "./target-writer.ts";

export interface FollowOptions {
  readonly objects: ObjectStore;
  /** Returns a node of the target. It is called again during an outage. */
  readonly address: () => Promise<RespAddress>;
  /** After an outage of this length, the follower opens new connections. It never gives up. */
  readonly timeoutMs: number;
  readonly startsOver: boolean;
  /** `startsOver` deletes the target's keys even if they may be newer than the archive's. */
  readonly isForced?: boolean;
  /** The target presents itself to clients as a replica. */
  readonly demotes?: boolean;
  /** The follower ends if the target refuses writes, as it does without memory. Otherwise it waits. */
  readonly endsAtRefusal?: boolean;
  readonly signal: AbortSignal;
  readonly notify: Notify;
}

export type FollowEnd = "stopped" | "promoted" | "replaced";

const POLL_MS = 200;
const RETRY_MS = 1_000;
/** At this interval the target is checked, and learns its lag. */
const CHECK_MS = 1_000;
/** A stop waits this long for the current round, so that it leaves a target that can be promoted at once. */
const STOP_MS_MAX = 3_000;
/** The command that has deleted the checkpoint edits the map next, which takes less than this unless it was interrupted. */
const MAP_EDIT_MS_MAX = 5_000;
const FOLLOW = essential("update the target");
const OUTAGES: readonly string[] = ["SHERD_UNREACHABLE", "SHERD_STORAGE_UNAVAILABLE"];

/** Loads the target unless it has a checkpoint, and keeps it current. */
export const followArchive = (options: FollowOptions): Promise<FollowEnd> => new Follower(options).run();

const stateOf = ({ timeline, lsns }: MirrorPosition): string => JSON.stringify([timeline, lsns]);

/** Each connection to the target starts from the checkpoint that it finds there. The mirror is kept if it fits. */
class Follower {
  readonly #options: FollowOptions;
  readonly #owner: string = randomUUID();
  readonly #failures: Failures;
  readonly #progress: ProgressReporter;
  /** It is 0 until this process has claimed the target. */
  #epoch = 0;
  #mirror: ArchiveMirror | undefined;
  /** The mirror's last round, which the target may lack. */
  #last: { readonly from: string; readonly round: MirrorRound } | undefined;
  #loadedFrom: ArchiveMirror | undefined;
  #hasSeenCheckpoint = false;

  constructor(options: FollowOptions) {
    this.#options = options;
    this.#failures = new Failures(RETRY_MS, options.notify);
    this.#progress = new ProgressReporter(options.notify);
  }

  async run(): Promise<FollowEnd> {
    const { signal, notify } = this.#options;
    try {
      for (; !signal.aborted; await sleep(RETRY_MS)) {
        try {
          return await this.#connect();
        } catch (error) {
          if (signal.aborted) break;
          if (error instanceof StaleCheckpoint) notify(`reading the checkpoint again: ${error.detail}`);
          else if (error instanceof SherdError && OUTAGES.includes(error.code)) this.#failures.onFailure(FOLLOW, error);
          else if (this.#waitsAfter(error))
            this.#failures.onFailure(FOLLOW, new SherdError("SHERD_UNREACHABLE", error.detail));
          else throw error;
        }
      }
      return "stopped";
    } finally {
      this.#progress.stop();
      await this.#mirror?.close();
    }
  }

  /** A target that refuses the very first write is probably the wrong one. */
  #waitsAfter(error: unknown): error is SherdError {
    return this.#hasSeenCheckpoint && this.#options.endsAtRefusal !== true && isPassingRefusal(error);
  }

  /** Any long outage of the target ends this call with SHERD_UNREACHABLE. */
  async #connect(): Promise<FollowEnd> {
    const { address, timeoutMs, signal } = this.#options;
    const [node, leaving] = [await address(), new AbortController()];
    const leave = (): void => leaving.abort();
    const notify = (line: string): void => {
      this.#options.notify(line.replace(/^waiting up to \d+ s/, "waiting").trimEnd());
      void address().then((other) => addressText(other) !== addressText(node) && leave(), leave);
    };
    const leaveSoon = (): void => void setTimeout(leave, STOP_MS_MAX).unref();
    signal.throwIfAborted();
    signal.addEventListener("abort", leaveSoon);
    try {
      return await withStandbyStore(node, { timeoutMs, notify }, (store) => {
        leaving.signal.throwIfAborted();
        leaving.signal.addEventListener("abort", () => store.destroy());
        return this.#resume(store).catch((error: unknown) => this.#endAfter(error, store));
      });
    } catch (cause) {
      if (!leaving.signal.aborted && !(cause instanceof OutageTimeout)) throw cause;
      throw new SherdError("SHERD_UNREACHABLE", `${addressText(node)} is unavailable.`, { cause });
    } finally {
      signal.removeEventListener("abort", leaveSoon);
    }
  }

  async #resume(store: Store): Promise<FollowEnd> {
    const { notify, demotes, objects } = this.#options;
    const startsOver = this.#options.startsOver && this.#epoch === 0;
    const found = startsOver ? undefined : await readCheckpoint(store);
    if (found !== undefined) {
      mustNotHaveDiverged(store, found);
      const end = this.#endAt(found);
      if (end !== undefined) return end;
      if (found.inParts === true) this.#progress.onLoad(0);
      else if (found.phase === "following") this.#progress.onPosition(found.position);
      this.#hasSeenCheckpoint = true;
      // A follower with the wrong archive fails here, before it has fenced the right one.
      await this.#mirrorAt(found.position);
    } else if (this.#hasSeenCheckpoint) return endWithoutCheckpoint(store);
    else {
      await mustSuit(store, startsOver);
      const first = await this.#firstMirror();
      this.#options.signal.throwIfAborted();
      this.#epoch = await setUpTarget(store, first, { ...this.#options, owner: this.#owner, startsOver });
      this.#hasSeenCheckpoint = true;
    }
    if (demotes === true)
      await demoteOnce(store, await siteOfSource(objects, (this.#mirror as ArchiveMirror).position));
    const target = await StandbyTarget.claim(store, this.#owner, (latest) => {
      if (this.#endAt(latest) !== undefined) throw new StaleCheckpoint(`Another process has claimed ${store.name}.`);
      // Another mirror may have the keys in another order.
      return this.#loadedFrom === this.#mirror ? {} : { loadedKeys: undefined };
    });
    this.#epoch = target.checkpoint.epoch;
    await target.mustBeIntact();
    const writer = new TargetWriter(target, await Source.open(store), notify, (keys) => this.#progress.onLoad(keys));
    const mirror = await this.#mirrorAt(target.checkpoint.position);
    const missed = stateOf(mirror.position) === stateOf(target.checkpoint.position) ? undefined : this.#last?.round;
    await writer.repair(missed?.before ?? mirror.state);
    if (missed !== undefined) await writer.apply(missed);
    if (target.checkpoint.phase === "loading") await this.#load(mirror, target, writer);
    return this.#follow(mirror, target, writer);
  }

  /** Looks for a promotion on the open connections, because it may replace the password that new ones need. */
  async #endAfter(error: unknown, store: Store): Promise<FollowEnd> {
    // CONFIG SET read-only no looks like a divergence until the checkpoint is gone.
    if (error instanceof LastingFailure && this.#hasSeenCheckpoint && (await wasStandby(store))) return "promoted";
    if (!(error instanceof StaleCheckpoint)) throw error;
    const found = await readCheckpoint(store);
    const end = found === undefined ? await endWithoutCheckpoint(store) : this.#endAt(found);
    if (end === undefined) throw error;
    return end;
  }

  /** A lower epoch means that a Redis has restarted with older data, which is still a consistent state. */
  #endAt({ phase, owner, epoch }: StandbyCheckpoint): FollowEnd | undefined {
    if (phase === "promoting" || phase === "releasing") return "promoted";
    return this.#epoch > 0 && owner !== this.#owner && epoch >= this.#epoch ? "replaced" : undefined;
  }

  async #load(mirror: ArchiveMirror, target: StandbyTarget, writer: TargetWriter): Promise<void> {
    this.#options.notify(`loading ${target.store.name}`);
    this.#loadedFrom = mirror;
    const loaded = await writer.load(mirror.keys(), mirror.state, target.checkpoint.loadedKeys ?? 0);
    this.#options.notify(`loaded ${countOfKeys(loaded)}`);
  }

  async #follow(mirror: ArchiveMirror, target: StandbyTarget, writer: TargetWriter): Promise<FollowEnd> {
    await target.report();
    for (let checkAtMs = 0; !this.#options.signal.aborted; ) {
      const from = stateOf(mirror.position);
      this.#last = undefined;
      const round = await mirror.next().catch(adviseStartOver(LastingFailure));
      this.#failures.onSuccess(FOLLOW);
      if (round !== undefined) {
        this.#last = { from, round };
        await writer.apply(round);
      }
      if (performance.now() >= checkAtMs) {
        checkAtMs = performance.now() + CHECK_MS;
        // This notices a promotion or another follower, even if the archive has stopped growing.
        await target.update(round === undefined ? { idleChecks: (target.checkpoint.idleChecks ?? 0) + 1 } : {});
        await target.mustBeIntact();
        await target.report();
      }
      if (target.takeRestart()) await writer.repair(mirror.state);
      this.#progress.onPosition(target.checkpoint.position);
      if (round === undefined) await sleep(POLL_MS);
    }
    return "stopped";
  }

  /** Returns a mirror that is at the position, or one round after it. */
  async #mirrorAt(at: MirrorPosition): Promise<ArchiveMirror> {
    const kept = this.#mirror;
    if (kept !== undefined && [stateOf(kept.position), this.#last?.from].includes(stateOf(at))) return kept;
    [this.#mirror, this.#last] = [undefined, undefined];
    await kept?.close();
    const { objects, signal, notify } = this.#options;
    notify(`rebuilding the mirror, to resume at ${timeText(at.timeMs)}`);
    // The archive's volume may not be mounted yet, so another start can succeed.
    this.#mirror = await openMirror(objects, { at, isInterrupted: () => signal.aborted }).catch(
      adviseStartOver(SherdError),
    );
    return this.#mirror;
  }

  async #firstMirror(): Promise<ArchiveMirror> {
    const { objects, signal, notify } = this.#options;
    notify("building the mirror from the newest base");
    for (let isFirst = true; this.#mirror === undefined; isFirst = false) {
      try {
        this.#mirror = await openMirror(objects, { isInterrupted: () => signal.aborted });
      } catch (error) {
        if (!isNotRestorable(error)) throw error;
        if (isFirst) notify(`waiting for \`sherd backup --follow\`: ${error.detail}`);
        await sleep(RETRY_MS, undefined, { signal });
      }
    }
    return this.#mirror;
  }
}

const isNotRestorable = (error: unknown): error is SherdError =>
  error instanceof SherdError && error.code === "SHERD_NOT_RESTORABLE";

const adviseStartOver =
  (Failure: typeof SherdError) =>
  (cause: unknown): never => {
    if (!isNotRestorable(cause)) throw cause;
    throw new Failure(cause.code, cause.detail, { cause, advice: PROMOTE_AS_IT_IS, lastResort: RELOAD_STANDBY });
  };

/** A promotion, CONFIG SET read-only no and --start-over delete the checkpoint. So does a Redis that loses its keys. */
async function endWithoutCheckpoint(store: Store): Promise<FollowEnd> {
  if (store.topology.kind === "sherd") return endOfCluster(store);
  if ((await databasesToRead(store)).length > 0) return "promoted";
  const detail = `${store.name} is empty. It was flushed, or the server has restarted without its data.`;
  throw new SherdError("SHERD_REPLAY_STOPPED", detail, {
    advice: "Unless it was promoted, run the command again to load it.",
  });
}

/** An opening and --start-over both delete the checkpoint first, so only their next step tells them apart. */
async function endOfCluster(store: Store): Promise<FollowEnd> {
  for (const untilMs = performance.now() + MAP_EDIT_MS_MAX; performance.now() < untilMs; await sleep(POLL_MS)) {
    const { standby } = await currentMapOf(store);
    if (standby === undefined) break;
    if (standby.isLoading || (await readCheckpoint(store)) !== undefined) return "replaced";
  }
  return "promoted";
}
