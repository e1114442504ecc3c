import {
  Glob,
  handlingWorkOf,
  latin1,
  latin1Bytes,
  SCAN_STEP_BYTES,
  SCAN_STEP_KEYS_MAX,
  type Slot,
  type SlotRange,
  withDatabaseNumber,
} from "../../base/index.ts";
import type { ErrorReply } from "../../execution/commands/index.ts";
import {
  compareBatchIds,
  EMPTY_VIEW_REPLY,
  type LockingBatch,
  type OpenView,
  type StateMachine,
  type ViewReply,
  type ViewRequest,
} from "../../execution/state-machine/index.ts";
import type { KeyCursor, Keyspace, KeyView, ScannedKeys } from "../../storage/store/index.ts";
import { MATCH_STEPS_MAX } from "./limits.ts";
import type { NodeServices } from "./types.ts";

/** A step examines more keys if the pattern has a literal prefix, because the store skips the others cheaply. */
const PREFIXED_STEP_KEYS_MAX = 4 * SCAN_STEP_KEYS_MAX;

const LOST: ViewReply = { ...EMPTY_VIEW_REPLY, status: "lost" };
const BUSY: ViewReply = { ...EMPTY_VIEW_REPLY, status: "busy" };

/** The times against which a read checks TTLs. Both are 0 while expiry is suspended. */
export interface ExpiryTimes {
  readonly logTimeMs: number;
  readonly clockMs: number;
}

interface View {
  readonly id: number;
  readonly keys: KeyView;
  /** The wanted slots that the shard owned, in ascending order. */
  readonly slots: readonly SlotRange[];
  readonly pattern: string;
  readonly keyCounts: Uint32Array | undefined;
  readonly physicalDatabase: number;
  readonly hasExpiries: boolean;
  /** The view shows the keys that had not expired at this log time. */
  readonly logTimeMs: number;
  /** Another batch that held locks. It may remove the TTL of a key that it saw before the expiry. */
  readonly lockingBatch: LockingBatch | undefined;
}

/** With `awaitsLogTime`, the reply is not valid, and the read must run again when log time has reached the clock. */
type Done = (reply: ViewReply | ErrorReply, awaitsLogTime?: boolean) => void;

const startOf = (range: SlotRange | undefined): KeyCursor | undefined =>
  range && { slot: range.from as Slot, key: undefined };

/**
 * A replica's views of its keys, from which KEYS reads one moment in many steps (docs/inside/cross-shard.md). Views are
 * not replicated. Their ids are random, so a new leader, or a repeated `open`, never continues another moment's view.
 */
export class ShardKeyViews {
  readonly #node: NodeServices;
  readonly #replica: { readonly stateMachine: StateMachine; readonly keyspace: Keyspace };
  /** The store limits the number of open views, and closes the abandoned ones. */
  readonly #views: Map<number, View> = new Map();

  constructor(node: NodeServices, replica: { readonly stateMachine: StateMachine; readonly keyspace: Keyspace }) {
    this.#node = node;
    this.#replica = replica;
  }

  /** `done` may be called before this method returns. */
  handle(request: ViewRequest, timesIn: (database: number) => ExpiryTimes, done: Done): void {
    if (request.action === "count") return done(this.#count(request.database));
    if (request.action === "open") return this.#open(request, timesIn(request.database), done);
    const view = this.#views.get(request.id);
    if (view === undefined) return done(LOST);
    if (request.action === "read") return this.#read(view, request.after, view.logTimeMs, done);
    this.#close(view);
    done(EMPTY_VIEW_REPLY);
  }

  #count(database: number): ViewReply {
    const { applied, keyspace, lockingBatch, slotSource } = this.#replica.stateMachine;
    return {
      ...EMPTY_VIEW_REPLY,
      // A read can run between two commands of an entry, and an entry can advance log time without a command.
      position: applied.nextVersion + this.#replica.keyspace.appliedIndex,
      isLocked: lockingBatch !== undefined,
      keyCount: keyspace.database(database).keys,
      owned: slotSource?.ownership.report.owned ?? [],
    };
  }

  #open(request: OpenView, { logTimeMs, clockMs }: ExpiryTimes, done: Done): void {
    const { stateMachine, keyspace } = this.#replica;
    const { lockingBatch } = stateMachine;
    const { position, batch } = request;
    const state = this.#count(request.database);
    if (position !== undefined && position !== state.position) return done(LOST);
    if (batch !== undefined && (lockingBatch === undefined || compareBatchIds(lockingBatch.id, batch) !== 0))
      return done(LOST);
    const { number, expiring } = stateMachine.keyspace.database(request.database);
    const stored = keyspace.database(number);
    const slots = state.owned
      .map(({ from, to }) => ({ from: Math.max(from, request.slots.from), to: Math.min(to, request.slots.to) }))
      .filter(({ from, to }) => from <= to)
      .sort((one, other) => one.from - other.from);
    const start = startOf(slots[0]);
    if (stored === undefined || start === undefined || state.keyCount === 0) return done(state);
    const keys = this.#node.store.openKeyView(keyspace, stored, request.slots);
    if (keys === undefined) return done(BUSY);
    const { env } = this.#node;
    const view: View = {
      id: env.random32() * 2 ** 20 + (env.random32() >>> 12),
      keys,
      slots,
      pattern: latin1(request.pattern),
      keyCounts: stateMachine.keyspace.storedKeysBySlot(request.database),
      physicalDatabase: number,
      hasExpiries: expiring > 0,
      logTimeMs,
      lockingBatch: batch === undefined ? lockingBatch : undefined,
    };
    for (const other of this.#views.values()) if (other.keys.isClosed) this.#close(other);
    this.#views.set(view.id, view);
    // The entry of the lock has just advanced log time, and writes wait until this read is answered.
    if (batch !== undefined) return done({ ...state, id: view.id, next: start });
    this.#read(view, start, clockMs, (page, awaitsLogTime) => {
      if ("type" in page) return done(page);
      // The later steps cannot wait for log time, because the view has the old one.
      const mustWait = awaitsLogTime === true || (page.next !== undefined && view.hasExpiries && clockMs > logTimeMs);
      if (mustWait) this.#close(view);
      done({ ...page, owned: state.owned }, mustWait);
    });
  }

  #read(view: View, after: KeyCursor, clockMs: number, done: Done): void {
    const at = view.slots.findIndex(({ from, to }) => from <= after.slot && after.slot <= to);
    const toSlot = view.slots[at]?.to as Slot | undefined;
    if (toSlot === undefined) return done(LOST);
    const { meter, exceptions } = this.#node;
    const glob = new Glob(view.pattern);
    const wantedPrefix = glob.literalPrefix;
    const keysMax = wantedPrefix === "" ? SCAN_STEP_KEYS_MAX : PREFIXED_STEP_KEYS_MAX;
    const range = { after, toSlot, keysMax, withExpiries: view.hasExpiries, meter };
    view.keys.scan({ ...range, keyCounts: view.keyCounts, wantedPrefix }, (scanned) => {
      let [page, awaitsLogTime] = [LOST, false];
      try {
        if (scanned !== undefined)
          [page, awaitsLogTime] = this.#select(view, glob, scanned, view.slots[at + 1], clockMs);
      } catch (error) {
        this.#close(view);
        return done(exceptions.contain(error, "read", "keys", this.#replica.keyspace.group));
      }
      if (page.next === undefined) this.#close(view);
      done(page, awaitsLogTime);
    });
  }

  /** Selects the keys that match and have not expired. The flag says that one of them has expired by `clockMs`. */
  #select(
    view: View,
    glob: Glob,
    scanned: ScannedKeys,
    nextRange: SlotRange | undefined,
    clockMs: number,
  ): [ViewReply, boolean] {
    const keys: Uint8Array[] = [];
    let next = scanned.complete ? startOf(nextRange) : scanned.upTo;
    let [bytes, awaitsLogTime] = [0, false];
    for (const [at, { slot, key, expiresAtMs }] of scanned.keys.entries()) {
      if (bytes >= SCAN_STEP_BYTES || glob.steps >= MATCH_STEPS_MAX) {
        next = scanned.keys[at - 1];
        break;
      }
      this.#node.meter.add(handlingWorkOf(key.length));
      if (!glob.matches(key)) continue;
      const name = latin1Bytes(key);
      if (expiresAtMs === 0 || expiresAtMs > view.logTimeMs) {
        awaitsLogTime ||= expiresAtMs !== 0 && expiresAtMs <= clockMs;
        bytes += name.length;
        keys.push(name);
      } else if (view.lockingBatch?.blocksKey(withDatabaseNumber(view.physicalDatabase, slot), name) === true) {
        return [LOST, false];
      }
    }
    return [{ ...EMPTY_VIEW_REPLY, id: view.id, keys, next }, awaitsLogTime];
  }

  #close({ id, keys }: View): void {
    keys.close();
    this.#views.delete(id);
  }
}
