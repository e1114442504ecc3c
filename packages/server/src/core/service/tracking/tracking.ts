import { coverageProbe, type DatabaseSet, keyOfMapKey, latin1 } from "../../base/index.ts";
import { SlicedTasks, type Task } from "../../execution/admission/index.ts";
import { isExec, isWrite, type Reply, scriptCallsOf, slotOfKey } from "../../execution/commands/index.ts";
import { type ChangeListener, FEED_SILENCE_MS, type NodeApi } from "../../node/index.ts";
import { WaitingClients } from "../pubsub/index.ts";
import { KeyTable } from "./key-table.ts";
import { KEY_WORK_BYTES, PrefixTable } from "./prefix-table.ts";
import { mayReadKeys, readKeysOf, runsScripts, writtenKeysOf } from "./read-keys.ts";
import { RecentChanges } from "./recent-changes.ts";
import {
  Invalidation,
  type ReadCommand,
  type TrackedRead,
  Tracker,
  type TrackingClient,
  type TrackingOptions,
} from "./tracker.ts";

/** The memory of the tracked keys of a node, if the memory budget allows as much. */
const TRACKED_BYTES_MAX: number = 256 * 1024 * 1024;
/**
 * CLIENT TRACKING ON waits at most this long for all leaders to report their changes. While a shard's leader does not
 * report, the shard's keys are invalidated as soon as they are read.
 */
const START_MS_MAX = 1_000;
/** The memory of the changes that wait for a time slice. Beyond it, all clients are told to drop their caches. */
export const WAITING_CHANGES_BYTES_MAX: number = 16 * 1024 * 1024;
/** The memory of such a change in addition to its key. */
const CHANGE_BYTES = 64;

type Changes = Parameters<ChangeListener["changed"]>[0];
/** Why all caches are invalidated: databases were cleared, changes may be missing, or a leader stays silent. */
type Reason = "allChanged" | "lost" | "silent";

export interface TrackingCounts {
  readonly clients: number;
  readonly keys: number;
  readonly items: number;
  readonly prefixes: number;
}

export interface TrackingDependencies {
  readonly node: Pick<NodeApi, "keyChanges" | "onTick" | "nowMs" | "admission">;
  /** The clock that ends a time slice. */
  clockMs(): number;
  /** 0 means that only the memory is limited. */
  readonly settings: { readonly trackedKeysMax: number };
  /** The share of the memory budget for output. The table of keys may use the same amount in addition. */
  readonly outputBytes: number;
}

/**
 * Client-side caching on one node. It turns the changes that the leaders report into invalidations for its clients. If
 * those are many, they are sent in time slices. Reads in flight learn of a change at once, and a key stays in the table
 * until its invalidation is sent, so the delay loses none.
 */
export class Tracking implements ChangeListener {
  readonly prefixes: PrefixTable = new PrefixTable();
  readonly #deps: TrackingDependencies;
  readonly #trackers: Set<Tracker> = new Set();
  readonly #keys: KeyTable = new KeyTable();
  readonly #recent: RecentChanges = new RecentChanges();
  /** The calls of `whenReady` that wait, with their deadlines. */
  readonly #readyCallbacks: Map<() => void, number> = new Map();
  readonly #tasks: SlicedTasks;
  /** These describe the tasks that have not begun. There is at most one of each kind. */
  #waitingChanges: Changes[] = [];
  #waitingBytes = 0;
  readonly #waitingReasons: Set<Reason> = new Set();
  #isTrimming = false;
  readonly #pings: WaitingClients = new WaitingClients();
  #readsInFlight = 0;
  #lostMs = 0;

  constructor(deps: TrackingDependencies) {
    this.#deps = deps;
    this.#tasks = new SlicedTasks(deps.node.admission, () => deps.clockMs());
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
    const tracker = client.tracker ?? new Tracker(client, options);
    client.tracker = tracker;
    tracker.options = options;
    tracker.writer = options.isNoLoop ? this.#deps.node.keyChanges.newWriter() : undefined;
    tracker.isRedirectBroken = false;
    if (options.redirect !== undefined) options.redirect.isRedirectTarget = true;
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
  }

  /**
   * A client takes the reply to PING as a sign that it has had all invalidations. This returns false if the command must
   * wait for some. The client is then woken later.
   */
  admitsPing(client: TrackingClient): boolean {
    if (this.#pings.takeTurn(client) || this.#tasks.isEmpty) return true;
    if (client.tracker === undefined && !client.isRedirectTarget) return true;
    if (this.#pings.add(client)) this.#tasks.add(this.#releasePing(client));
    return false;
  }

  *#releasePing(client: TrackingClient): Task {
    this.#pings.release(client);
    yield KEY_WORK_BYTES;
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
    const { changeCount } = this.#recent;
    tracker.beginRead();
    this.#readsInFlight += 1;
    const replied = (reply: Reply): void => {
      if (!this.#trackers.has(tracker)) return;
      // A session's stored reply may be older than the request, but it has no list of a script's calls.
      const mayBeStored = command.sessionHeader !== undefined && scriptCallsOf(reply) === undefined;
      const since = mayBeStored ? Number.NEGATIVE_INFINITY : changeCount;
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
      if (this.mayBeOutdated(bytes, key, since, author, tracker.databases)) outdated.add(key);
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
  mayBeOutdated(bytes: Uint8Array, key: string, since: number, author?: Tracker, databases?: DatabaseSet): boolean {
    const { keyChanges } = this.#deps.node;
    return (
      this.#recent.hasChanged(key, since, author, databases) ||
      !(keyChanges.coversAll || keyChanges.covers(slotOfKey(bytes)))
    );
  }

  #trim(): void {
    const { settings, outputBytes } = this.#deps;
    const keysMax = settings.trackedKeysMax || Number.POSITIVE_INFINITY;
    const bytesMax = Math.min(TRACKED_BYTES_MAX, outputBytes);
    if (this.#isTrimming || !this.#keys.exceeds(keysMax, bytesMax)) return;
    this.#isTrimming = true;
    this.#tasks.start(this.#evict(keysMax, bytesMax));
  }

  *#evict(keysMax: number, bytesMax: number): Task {
    yield* this.#keys.trim(keysMax, bytesMax);
    this.#isTrimming = false;
  }

  changed(keys: Changes): void {
    if (this.#readsInFlight > 0) for (const [key, writer, databases] of keys) this.#recent.add(key, writer, databases);
    if (this.#waitingBytes > WAITING_CHANGES_BYTES_MAX) {
      // The task that waits for these changes stays, and finds none of them.
      this.#waitingChanges = [[]];
      this.#waitingBytes = 0;
      this.#invalidateAll("lost");
    }
    for (const [key] of keys) this.#waitingBytes += CHANGE_BYTES + key.length;
    if (this.#waitingChanges.push(keys) === 1) this.#tasks.start(this.#invalidateChanged());
  }

  *#invalidateChanged(): Task {
    const changes = this.#waitingChanges.flat();
    this.#waitingChanges = [];
    this.#waitingBytes = 0;
    for (const [key, writer, databases] of changes) {
      if (this.#keys.has(key)) yield* this.#keys.invalidate(key, writer, databases);
      else yield KEY_WORK_BYTES;
    }
    yield* this.prefixes.invalidate(changes);
  }

  allChanged(): void {
    this.#invalidateAll("allChanged");
  }

  lost(): void {
    const { keyChanges, nowMs } = this.#deps.node;
    this.#lostMs = nowMs;
    this.#invalidateAll("lost");
    if (keyChanges.coversAll) this.#runReadyCallbacks(Number.POSITIVE_INFINITY);
  }

  #invalidateAll(reason: Reason): void {
    if (reason !== "silent") this.#recent.markAllChanged();
    if (this.#trackers.size === 0 || this.#waitingReasons.has(reason)) return;
    this.#waitingReasons.add(reason);
    this.#tasks.start(this.#dropCaches(reason));
  }

  *#dropCaches(reason: Reason): Task {
    this.#waitingReasons.delete(reason);
    const all = new Invalidation();
    const trackers = [...this.#trackers];
    for (const tracker of trackers) {
      const workBytes = all.workBytes + KEY_WORK_BYTES * tracker.keys.size;
      if (this.#trackers.has(tracker)) this.#dropCache(tracker, reason, all);
      yield workBytes;
    }
  }

  #dropCache(tracker: Tracker, reason: Reason, all: Invalidation): void {
    if (reason === "silent") return tracker.prefixes.size > 0 ? tracker.send(all) : undefined;
    if (reason === "lost" && tracker.keys.size + tracker.prefixes.size === 0) return;
    const isByName = reason === "lost" && tracker.needsKeyNames;
    const names = isByName ? Array.from(tracker.keys, keyOfMapKey) : tracker.keysToInvalidateByName();
    this.#keys.forget(tracker);
    if (!isByName) tracker.send(all);
    if (names.length > 0) tracker.invalidate(names);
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
    this.#invalidateAll("silent");
  }
}
