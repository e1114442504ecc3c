import { type KeyValueTarget, type ReplyHandler, replyOf, type TargetReply } from "../../remote/index.ts";

/** The number of keys that are deleted concurrently. */
const REMOVED_AT_ONCE = 256;

/** A private namespace in a store. It adds a prefix to every key, and tracks the written keys for the cleanup. */
export class OwnKeys implements KeyValueTarget {
  readonly #target: KeyValueTarget;
  readonly #prefix: string;
  /** Every key that may exist. */
  readonly #put = new Set<string>();

  constructor(target: KeyValueTarget, prefix: string) {
    this.#target = target;
    this.#prefix = prefix;
  }

  get route(): string {
    return this.#target.route;
  }

  /** The hash tag makes the slot independent of the prefix, so a run with the same seed uses the same shards. */
  nameOf(key: string): string {
    return `${this.#prefix}{${key}}`;
  }

  put(key: Uint8Array, value: Uint8Array, done: ReplyHandler): void {
    const name = this.nameOf(latin1(key));
    this.#put.add(name);
    this.#target.put(Buffer.from(name, "latin1"), value, done);
  }

  get(key: Uint8Array, done: ReplyHandler): void {
    this.#target.get(Buffer.from(this.nameOf(latin1(key)), "latin1"), done);
  }

  delete(key: Uint8Array, done: ReplyHandler): void {
    this.#target.delete(Buffer.from(this.nameOf(latin1(key)), "latin1"), done);
  }

  close(): void {
    this.#target.close();
  }

  /** Deletes every key that was written. Stops at the first failure and returns it. */
  async removeAll(): Promise<TargetReply | undefined> {
    const names = [...this.#put];
    for (let at = 0; at < names.length; at += REMOVED_AT_ONCE) {
      const replies = await Promise.all(
        names
          .slice(at, at + REMOVED_AT_ONCE)
          .map((name) => replyOf((done) => this.#target.delete(Buffer.from(name, "latin1"), done))),
      );
      const failure = replies.find(({ type }) => type !== "deleted");
      if (failure !== undefined) return failure;
    }
    return undefined;
  }
}

const latin1 = (bytes: Uint8Array): string => Buffer.from(bytes).toString("latin1");
