import { coverageProbe, keyOfMapKey, latin1 } from "../../base/index.ts";
import { isExec, isWrite, type Reply, slotOfKey } from "../../execution/commands/index.ts";
import { type ChangeListener, FEED_SILENCE_MS, type NodeApi } from "../../node/index.ts";
import type { SubscriberOutputLimits } from "../pubsub/index.ts";
import { KeyTable } from "./key-table.ts";
import { PrefixTable } from "./prefix-table.ts";
import { mayReadKeys, readKeysOf, runsScripts, writtenKeysOf } from "./read-keys.ts";
import { RecentChanges } from "./recent-changes.ts";
import { type ReadCommand, type TrackedRead, Tracker, type TrackingClient, type TrackingOptions } from "./tracker.ts";

/** The memory of the tracked keys of a node, if the memory budget allows as much. */
const TRACKED_BYTES_MAX: number = 256 * 1024 * 1024;
/**
 * CLIENT TRACKING ON waits at most this long for all leaders to report their changes. While a shard's leader does not
 * report, the shard's keys are invalidated as soon as they are read.
 */
const START_MS_MAX = 1_000;

export interface TrackingCounts {
  readonly clients: number;
  readonly keys: number;
  readonly items: number;
  readonly prefixes: number;
}

export interface TrackingDependencies {
  readonly node: Pick<NodeApi, "keyChanges" | "onTick" | "nowMs">;
  readonly unread: SubscriberOutputLimits;
  /** 0 means that only the memory is limited. */
  readonly settings: { readonly trackedKeysMax: number };
  /** The share of the memory budget for output. The table of keys may use the same amount in addition. */
  readonly outputBytes: number;
}

/** Client-side caching on one node. It turns the changes that the leaders report into invalidations for its clients. */
export class Tracking implements ChangeListener {
  readonly prefixes: PrefixTable = new PrefixTable();
  readonly #deps: TrackingDependencies;
  readonly #trackers: Set<Tracker> = new Set();
  readonly #keys: KeyTable = new KeyTable();
  readonly #recent: RecentChanges = new RecentChanges();
  /** The calls of `whenReady` that wait, with their deadlines. */
  readonly #readyCallbacks: Map<() => void, number> = new Map();
  #readsInFlight = 0;
  #lostMs = 0;

  constructor(deps: TrackingDependencies) {
    this.#deps = deps;
    deps.node.keyChanges.listen(this);
    deps.node.onTick((nowMs) => this.#onTick(nowMs));
  }

  get counts(): TrackingCounts {
    return {
      clients: this.#trackers.size,
      keys: this.#keys.size,
      items: this.#keys.items,
      prefixes: this.prefixes.size,
    };
  }

  /**
   * Calls `start` once all leaders report their changes to this node. Each leader that begins to report invalidates all
   * caches, so a client that started earlier would lose its cache at once.
   */
  whenReady(start: () => void): void {
    const { keyChanges, nowMs } = this.#deps.node;
    keyChanges.renew();
    if (keyChanges.coversAll) start();
    else this.#readyCallbacks.set(start, nowMs + START_MS_MAX);
  }

  /** Turns tracking on, or changes its options and adds prefixes. */
  enable(client: TrackingClient, options: TrackingOptions, prefixes: readonly string[]): void {
    const tracker = client.tracker ?? new Tracker(client, options, this.#deps.unread);
    client.tracker = tracker;
    tracker.options = options;
    tracker.writer = options.isNoLoop ? this.#deps.node.keyChanges.newWriter() : undefined;
    tracker.isRedirectBroken = false;
    this.#trackers.add(tracker);
    for (const prefix of prefixes) this.prefixes.add(tracker, prefix);
  }

  /** For CLIENT TRACKING OFF, RESET and a disconnect. */
  disable(client: TrackingClient): void {
    const { tracker } = client;
    if (tracker === undefined) return;
    client.tracker = undefined;
    this.#trackers.delete(tracker);
    this.#keys.forget(tracker);
    this.prefixes.forget(tracker);
    this.#endReads(tracker, tracker.readsInFlight);
    this.#deps.unread.forget(client);
  }

  /**
   * Call this before a command is sent. Returns undefined if its reply is not tracked. `canCarryWriter` says whether
   * the caller will put `TrackedRead.writer` into the request.
   *
   * With NOLOOP a client may cache what it writes, so a write is tracked like a read. A script never carries the writer
   * id. It may change keys that it does not name, and the client cannot update those in its cache.
   */
  beginRead(tracker: Tracker, command: ReadCommand, canCarryWriter: boolean): TrackedRead | undefined {
    const isOwnWrite = tracker.options.isNoLoop && isWrite(command.spec);
    const writer = isOwnWrite && canCarryWriter && !runsScripts(command) ? tracker.writer : undefined;
    const isCacheable = tracker.tracksCommand && (isOwnWrite || mayReadKeys(command.spec));
    if (!isCacheable && writer === undefined) return undefined;
    const since = command.sessionHeader === undefined ? this.#recent.changeCount : Number.NEGATIVE_INFINITY;
    tracker.readsInFlight += 1;
    this.#readsInFlight += 1;
    const replied = (reply: Reply): void => {
      if (!this.#trackers.has(tracker)) return;
      if (reply.type !== "error" || reply.kind === "WRONGTYPE")
        this.#track(tracker, command, reply, since, isCacheable);
      else if (writer !== undefined) this.#reportFailedWrite(tracker, command);
      // The client may just have been disconnected for its unread output.
      if (this.#trackers.has(tracker)) this.#endReads(tracker, 1);
    };
    return { writer, replied };
  }

  /**
   * A write that has failed may have taken effect, or may still do so. For the first case, its keys are invalidated
   * now. For the second, the client gets a new writer id, so that it no longer ignores the write's changes.
   */
  #reportFailedWrite(tracker: Tracker, command: ReadCommand): void {
    coverageProbe("tracking: own write failed");
    if (tracker.options.isNoLoop) tracker.writer = this.#deps.node.keyChanges.newWriter();
    const keys = writtenKeysOf(command)
      .map(latin1)
      .filter((key) => this.#concerns(tracker, key));
    if (keys.length > 0) tracker.invalidate(keys);
  }

  #concerns(tracker: Tracker, key: string): boolean {
    return tracker.options.mode !== "bcast" || this.prefixes.matches(tracker, key);
  }

  #endReads(tracker: Tracker, count: number): void {
    tracker.readsInFlight -= count;
    this.#readsInFlight -= count;
    if (this.#readsInFlight === 0) this.#recent.markAllChanged();
  }

  #track(tracker: Tracker, command: ReadCommand, reply: Reply, since: number, isCacheable: boolean): void {
    if (reply.type === "nilArray" && isExec(command.spec)) return;
    const read = readKeysOf(command, reply, tracker.options.isNoLoop);
    if (read === undefined) return tracker.invalidate();
    const outdated = new Set(read.uncacheable.map(latin1));
    const track = (bytes: Uint8Array, author?: Tracker): void => {
      const key = latin1(bytes);
      if (!this.#concerns(tracker, key)) return;
      if (this.mayBeOutdated(bytes, key, since, author)) outdated.add(key);
      else if (isCacheable && tracker.options.mode !== "bcast") this.#keys.add(tracker, key);
    };
    for (const bytes of read.keys) track(bytes);
    for (const bytes of read.written) track(bytes, tracker);
    if (outdated.size > 0) {
      coverageProbe("tracking: invalidation follows the reply");
      tracker.invalidate([...outdated]);
    }
    this.#trim();
  }

  /**
   * Whether a reply may be outdated, because the key has changed since the read began, or because its leader reports no
   * changes. `key` is `bytes` as latin1. For the reply to a write, `author` is the client that sent the write.
   */
  mayBeOutdated(bytes: Uint8Array, key: string, since: number, author?: Tracker): boolean {
    const { keyChanges } = this.#deps.node;
    return (
      this.#recent.hasChanged(key, since, author) || !(keyChanges.coversAll || keyChanges.covers(slotOfKey(bytes)))
    );
  }

  #trim(): void {
    const { settings, outputBytes } = this.#deps;
    this.#keys.trim(settings.trackedKeysMax || Number.POSITIVE_INFINITY, Math.min(TRACKED_BYTES_MAX, outputBytes));
  }

  changed(keys: Parameters<ChangeListener["changed"]>[0]): void {
    for (const [key, writer] of keys) {
      if (this.#readsInFlight > 0) this.#recent.add(key, writer);
      this.#keys.invalidate(key, writer);
    }
    this.prefixes.invalidate(keys);
  }

  allChanged(): void {
    this.#invalidateAll(() => true);
  }

  lost(): void {
    const { keyChanges, nowMs } = this.#deps.node;
    this.#lostMs = nowMs;
    for (const tracker of this.#trackers) {
      if (!tracker.needsKeyNames || tracker.keys.size === 0) continue;
      const names = Array.from(tracker.keys, keyOfMapKey);
      this.#keys.forget(tracker);
      tracker.invalidate(names);
    }
    this.#invalidateAll(({ keys, prefixes }) => keys.size + prefixes.size > 0);
    if (keyChanges.coversAll) this.#runReadyCallbacks(Number.POSITIVE_INFINITY);
  }

  #invalidateAll(isAffected: (tracker: Tracker) => boolean): void {
    this.#recent.markAllChanged();
    for (const tracker of this.#trackers) {
      if (!isAffected(tracker)) continue;
      const surviving = tracker.keysToInvalidateByName();
      this.#keys.forget(tracker);
      tracker.invalidate();
      if (surviving.length > 0) tracker.invalidate(surviving);
    }
  }

  #runReadyCallbacks(untilMs: number): void {
    for (const [start, deadlineMs] of this.#readyCallbacks) {
      if (deadlineMs <= untilMs && this.#readyCallbacks.delete(start)) start();
    }
  }

  #onTick(nowMs: number): undefined {
    if (this.#trackers.size + this.#readyCallbacks.size === 0) return;
    const { keyChanges } = this.#deps.node;
    keyChanges.renew();
    this.#runReadyCallbacks(nowMs);
    this.#trim();
    if (keyChanges.coversAll || nowMs - this.#lostMs < FEED_SILENCE_MS) return;
    // A leader is not reporting, so BCAST clients are told periodically to drop their whole cache. They may read
    // through other connections, so this node does not know which keys they have cached.
    this.#lostMs = nowMs;
    for (const tracker of this.#trackers) if (tracker.prefixes.size > 0) tracker.invalidate();
  }
}
