import type { Reply } from "../../execution/commands/index.ts";
import { AtomicReadMemory } from "./atomic-read-memory.ts";

/** A read in an `AtomicReadOrder`. Only that class uses the field. */
export interface OrderedRead {
  whenFirst: (() => void) | undefined;
}

/**
 * Keeps the atomic reads of one connection in order. A read takes effect when it reads all keys in one event, when its
 * second round begins, or when the coordinator runs it. It may do so only after the earlier reads have.
 */
export class AtomicReadOrder {
  readonly memory: AtomicReadMemory = new AtomicReadMemory();
  /** The reads that have not taken effect, oldest first. */
  readonly #reads: OrderedRead[] = [];
  #isAdvancing = false;
  readonly client: { readonly isHalfClosed: boolean; readonly isClientGone?: boolean };
  /** Returns an error if the client may no longer run a request that has waited. */
  readonly recheck: (request: object) => Reply | undefined;

  constructor(client: AtomicReadOrder["client"], recheck: AtomicReadOrder["recheck"]) {
    this.client = client;
    this.recheck = recheck;
  }

  /** Whether a new read may take effect at once. */
  get isEmpty(): boolean {
    return this.#reads.length === 0;
  }

  isFirst(read: OrderedRead): boolean {
    return this.#reads[0] === read;
  }

  add(read: OrderedRead): void {
    this.#reads.push(read);
  }

  /** Call this for a read that begins another attempt. The caller must have the later reads repeated. */
  restore(read: OrderedRead): void {
    if (!this.#reads.includes(read)) this.#reads.unshift(read);
  }

  /** Runs the action once all earlier reads have been removed. */
  whenFirst(read: OrderedRead, action: () => void): void {
    read.whenFirst = action;
    this.#advance();
  }

  /** Call this when a read has taken effect or has failed. */
  remove(read: OrderedRead): void {
    const at = this.#reads.indexOf(read);
    if (at < 0) return;
    this.#reads.splice(at, 1);
    this.#advance();
  }

  #advance(): void {
    if (this.#isAdvancing) return;
    this.#isAdvancing = true;
    for (let first = this.#reads[0]; first?.whenFirst !== undefined; first = this.#reads[0]) {
      const action = first.whenFirst;
      first.whenFirst = undefined;
      action();
    }
    this.#isAdvancing = false;
  }
}
