import { COMMAND_WORK_BYTES_MAX, hashSlotOf, latin1, latin1Bytes, type Slot } from "../base/index.ts";
import {
  type CommandSpec,
  commandByName,
  entriesReady,
  integer,
  isForAll,
  NOT_RESIDENT,
  type Reply,
} from "../command/index.ts";
import type { Env } from "../env/index.ts";
import { decodeKeyWait, encodeKeyTold, type KeyWanted, type KeyWatch, type StateMachine } from "../machine/index.ts";
import { RowKind } from "../store/index.ts";
import { isBefore, type Waiting, WaitQueue } from "./wait-queue.ts";

/** A node that waits is answered after so long, whatever there is, and asks again: its client may have gone, and it is never taken for lost. */
export const KEY_WAIT_MS = 1_000;
/** Whoever was told that a key has something takes it within this time, or others are told. */
const TAKE_MS = 2_000;

const FOR_ALL = Number.POSITIVE_INFINITY;
const NOT_YET = integer(0);
const LLEN = commandByName(latin1Bytes("llen")) as CommandSpec;
const ZCARD = commandByName(latin1Bytes("zcard")) as CommandSpec;

interface Waiter extends Waiting {
  readonly untilMs: number;
  readonly keys: readonly WaitedKey[];
  readonly done: (reply: Reply) => void;
  /** This key has something for it, once others have taken theirs: until then it is told of no other. */
  from: WaitedKey | undefined;
}

/** What somebody was told of: nobody else is until it is taken. */
interface Share {
  most: number;
  readonly toldMs: number;
}

interface WaitedKey extends KeyWanted {
  readonly name: string;
  readonly kind: number;
  /** For whom no key has anything yet. */
  readonly waiters: WaitQueue<Waiter>;
  /** For whom it has something, once others have taken theirs. */
  readonly next: WaitQueue<Waiter>;
  /** In the order in which they are taken, and how much they are together. */
  readonly shares: Share[];
  shared: number;
  /** How much it had at the last look. */
  count: number;
}

/**
 * Clients that wait for members of keys, at the leader. After each command that has written such keys, what these have is shared out as
 * Redis would serve it then: in the order in which the keys were written and the clients began to wait, whatever nodes they are
 * connected to. They are reads that take their time: nothing of them is in the log, and another leader hears of them when their nodes
 * ask again.
 */
export class KeyWaits implements KeyWatch {
  readonly #machine: () => StateMachine;
  readonly #keys: Map<string, WaitedKey> = new Map();
  /** The same by their names alone, and how many there are in each hash slot. */
  readonly #named: Map<string, Set<WaitedKey>> = new Map();
  readonly #slots: Map<Slot, number> = new Map();
  readonly #waiters: Set<Waiter> = new Set();
  #asked = 0;
  /** By the last command, in order. */
  readonly #written: Set<WaitedKey> = new Set();
  /** No command has written these, but they may have something for others now. */
  readonly #freed: Set<WaitedKey> = new Set();
  /** In the middle of an entry nobody is answered. */
  #answers: { readonly waiter: Waiter; readonly reply: Reply }[] = [];
  readonly #env: Pick<Env, "monotonicMs">;

  constructor(env: Pick<Env, "monotonicMs">, machine: () => StateMachine) {
    this.#env = env;
    this.#machine = machine;
  }

  add(given: Slot, args: readonly Uint8Array[], done: (reply: Reply) => void): void {
    const nowMs = this.#env.monotonicMs();
    const { kind, waitedMs, leftMs, most, keys } = decodeKeyWait(given, args);
    const waited = keys.map((key) => this.#keyOf(key, kind));
    this.#machine().watchKeys(this);
    if (leftMs === 0) {
      // Somebody who was told had gone, or could not take it: it is there for the next one.
      for (const key of waited) this.#dropFirst(key);
      done(NOT_YET);
    } else {
      // Whose time is over would be told before all others, and take nothing.
      const untilMs = nowMs + Math.min(KEY_WAIT_MS, leftMs);
      this.#asked += 1;
      const sinceMs = nowMs - waitedMs;
      const waiter: Waiter = { sinceMs, number: this.#asked, most, untilMs, keys: waited, done, from: undefined };
      this.#waiters.add(waiter);
      for (const { waiters } of waited) waiters.add(waiter);
    }
    for (const key of waited) this.#freed.add(key);
    this.#shareFreed(nowMs);
    this.#answer();
  }

  #keyOf({ slot, key, mark }: KeyWanted, kind: number): WaitedKey {
    const name = `${kind} ${slot} ${key.length} ${latin1(key)}${mark === undefined ? "" : latin1(mark)}`;
    const known = this.#keys.get(name);
    if (known !== undefined) return known;
    const kept = { slot, key: key.slice(), mark: mark?.slice() };
    const queues = { waiters: new WaitQueue<Waiter>(), next: new WaitQueue<Waiter>() };
    const waited: WaitedKey = { ...kept, name, kind, ...queues, shares: [], shared: 0, count: 0 };
    this.#keys.set(name, waited);
    const named = this.#named.get(latin1(key));
    if (named === undefined) this.#named.set(latin1(key), new Set([waited]));
    else named.add(waited);
    const hashSlot = hashSlotOf(slot);
    this.#slots.set(hashSlot, (this.#slots.get(hashSlot) ?? 0) + 1);
    return waited;
  }

  #forget(waited: WaitedKey): void {
    this.#keys.delete(waited.name);
    const name = latin1(waited.key);
    const named = this.#named.get(name);
    named?.delete(waited);
    if (named?.size === 0) this.#named.delete(name);
    const hashSlot = hashSlotOf(waited.slot);
    const others = (this.#slots.get(hashSlot) ?? 0) - 1;
    if (others > 0) this.#slots.set(hashSlot, others);
    else this.#slots.delete(hashSlot);
  }

  /** Nothing is made for a key in whose slot nobody waits. */
  written(slot: Slot, key: Uint8Array): void {
    if (!this.#slots.has(hashSlotOf(slot))) return;
    for (const waited of this.#named.get(latin1(key)) ?? []) this.#written.add(waited);
  }

  allWritten(): void {
    for (const waited of this.#keys.values()) this.#written.add(waited);
  }

  get isHit(): boolean {
    return this.#written.size > 0;
  }

  look(isTake: boolean): void {
    const nowMs = this.#env.monotonicMs();
    for (const key of this.#written) this.#shareOut(key, isTake, nowMs);
    this.#written.clear();
    this.#shareFreed(nowMs);
  }

  /** Who gets something of one key may leave another one's to others, so more keys may come meanwhile. */
  #shareFreed(nowMs: number): void {
    for (const key of this.#freed) {
      this.#freed.delete(key);
      this.#shareOut(key, false, nowMs);
    }
  }

  /**
   * `isTake`: the command that has written the key is of those that wait, so it took the first share if the key has less. Of those who
   * wait only they are touched for whom something has changed: thousands may wait for one key, and each element taken is a look.
   */
  #shareOut(key: WaitedKey, isTake: boolean, nowMs: number): void {
    const { waiters, next, shares } = key;
    const count = this.#countOf(key);
    // BLMOVE may put back what it takes.
    if (isTake && (count < key.count || (count === key.count && key.kind === RowKind.list))) this.#dropFirst(key);
    key.count = count;
    if (count === FOR_ALL || (key.mark !== undefined && isForAll(key.mark))) {
      // Of those who read a stream each gets all that is new.
      for (let { first } = waiters; first !== undefined && count > 0; { first } = waiters)
        this.#tell(first, key, count);
      return;
    }
    this.#cut(key);
    const left = count - key.shared;
    for (let { first } = waiters; first !== undefined; { first } = waiters) {
      // Somebody may have come who waits longer than those who are next.
      if (next.most >= left && (next.last === undefined || isBefore(next.last, first))) break;
      for (const { waiters: others } of first.keys) others.delete(first);
      first.from = key;
      next.add(first);
    }
    for (let { last } = next; last !== undefined && next.most - last.most >= left; { last } = next) {
      next.delete(last);
      last.from = undefined;
      for (const other of last.keys) {
        other.waiters.add(last);
        if (other !== key && other.count > 0) this.#freed.add(other);
      }
    }
    for (let { first } = next; first !== undefined; { first } = next) {
      // The elements of a list have an order, so one is told after the other. Consumers of a group may take theirs together.
      if (shares.length > 0 && key.kind !== RowKind.stream) return;
      const most = Math.min(first.most, count - key.shared);
      shares.push({ most, toldMs: nowMs });
      key.shared += most;
      this.#tell(first, key, most);
    }
  }

  /** Others may have taken of what somebody was told of: the last ones find less, or nothing. */
  #cut(key: WaitedKey): void {
    for (let last = key.shares.at(-1); last !== undefined && key.shared > key.count; last = key.shares.at(-1)) {
      const less = Math.min(last.most, key.shared - key.count);
      last.most -= less;
      key.shared -= less;
      if (last.most === 0) key.shares.pop();
    }
  }

  #dropFirst(key: WaitedKey): void {
    key.shared -= key.shares.shift()?.most ?? 0;
  }

  /** How many members the key has for those who wait for it. FOR_ALL: something for each of them, be it an error. */
  #countOf({ kind, slot, key, mark }: WaitedKey): number {
    const spec = mark !== undefined ? entriesReady : kind === RowKind.list ? LLEN : ZCARD;
    const args = mark === undefined ? [key] : [key, mark];
    const reply = this.#machine().reads.run(spec, slot, args, 0, COMMAND_WORK_BYTES_MAX, 0);
    const isShared = mark === undefined || !isForAll(mark);
    // What is not in memory may have something: whoever looks will see.
    if (reply === NOT_RESIDENT) return isShared ? 1 : FOR_ALL;
    if (reply.type === "integer") return Number(reply.value);
    // The group is gone, or the stream: its consumers are told. Others go on waiting while the value is of another kind.
    return mark !== undefined && isShared ? FOR_ALL : 0;
  }

  #tell(waiter: Waiter, key: WaitedKey, most: number): void {
    this.#end(waiter, encodeKeyTold({ at: waiter.keys.indexOf(key), most }));
  }

  #end(waiter: Waiter, reply: Reply): void {
    for (const { waiters } of waiter.keys) waiters.delete(waiter);
    waiter.from?.next.delete(waiter);
    this.#waiters.delete(waiter);
    this.#answers.push({ waiter, reply });
  }

  #answer(): void {
    if (this.#answers.length === 0) return;
    const answers = this.#answers;
    this.#answers = [];
    for (const { waiter, reply } of answers) waiter.done(reply);
  }

  /** After entries were applied. */
  applied(): void {
    this.#answer();
  }

  tick(nowMs: number): void {
    if (this.#keys.size === 0) return;
    for (const waiter of this.#waiters) {
      if (nowMs < waiter.untilMs) continue;
      this.#end(waiter, NOT_YET);
      if (waiter.from !== undefined) this.#freed.add(waiter.from);
    }
    for (const key of this.#keys.values()) {
      for (let [first] = key.shares; first !== undefined && nowMs - first.toldMs >= TAKE_MS; [first] = key.shares) {
        this.#dropFirst(key);
        this.#freed.add(key);
      }
    }
    this.#shareFreed(nowMs);
    for (const key of this.#keys.values()) {
      if (key.shares.length === 0 && key.next.first === undefined && key.waiters.first === undefined) this.#forget(key);
    }
    if (this.#keys.size === 0) this.#machine().watchKeys(undefined);
    this.#answer();
  }

  /** This replica leads no more: their nodes ask whoever does. */
  giveUp(): void {
    this.#machine().watchKeys(undefined);
    for (const waiter of this.#waiters) this.#end(waiter, NOT_YET);
    for (const waited of this.#keys.values()) this.#forget(waited);
    this.#written.clear();
    this.#answer();
  }
}
