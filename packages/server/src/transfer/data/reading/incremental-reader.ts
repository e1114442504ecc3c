import { type RespConnection, RespError, type RespValue } from "@sherd/client";
import { CHUNK_BYTES, READ_MEMBERS_FIRST, READ_MEMBERS_MAX } from "../limits.ts";
import { type Command, clockMs, isTooLarge, listOf, requireList, showsChange } from "../store/replies.ts";
import { outageOf } from "../store/retrier.ts";
import type { Store } from "../store/store.ts";
import { UnreadableKey } from "./source.ts";

/** Aborts one attempt to read a key. A later attempt may succeed. */
export class AttemptAborted extends Error {
  readonly status: "changed" | "disconnected";

  constructor(status: "changed" | "disconnected") {
    super(status);
    this.status = status;
  }
}

/**
 * The number of members per request grows by at most this factor. It shrinks by this factor if the server refuses a
 * reply as too large.
 */
const COUNT_GROWTH_FACTOR = 4;

/**
 * Reads one key with many commands over a dedicated connection. The size of the replies determines how many elements the
 * next request asks for.
 */
export class IncrementalReader {
  readonly key: Uint8Array;
  readonly #store: Store;
  readonly #connection: RespConnection;
  #count = READ_MEMBERS_FIRST;

  constructor(store: Store, connection: RespConnection, key: Uint8Array) {
    this.#store = store;
    this.#connection = connection;
    this.key = key;
  }

  /** Throws if the reply is an error. */
  async call(command: Command): Promise<RespValue> {
    return this.#throwIfError(await this.#connection.call(command));
  }

  /** The server's clock. It is the local clock if the user may not run TIME. */
  async nowMs(): Promise<number> {
    const reply = await this.#connection.call(["TIME"]);
    return reply instanceof RespError ? Date.now() : clockMs(reply);
  }

  /**
   * Requests as many members as should fill one chunk, judging by the previous reply. `commandFor` builds the command.
   */
  async nextMembers(commandFor: (count: number) => Command): Promise<readonly RespValue[]> {
    for (;;) {
      const count = this.#count;
      const reply = await this.#connection.call(commandFor(count));
      if (reply instanceof RespError && isTooLarge(reply) && count > 1) {
        this.#count = Math.ceil(count / COUNT_GROWTH_FACTOR);
        continue;
      }
      const fitting = Math.floor((count * CHUNK_BYTES) / (1 + bytesOfReply(reply)));
      this.#count = Math.max(1, Math.min(fitting, count * COUNT_GROWTH_FACTOR, READ_MEMBERS_MAX));
      return requireList(this.#throwIfError(reply));
    }
  }

  #throwIfError(reply: RespValue): RespValue {
    if (!(reply instanceof RespError)) return reply;
    if (showsChange(reply)) throw new AttemptAborted("changed");
    if (outageOf(reply) !== undefined || ["MOVED", "ASK", "EXECABORT"].includes(reply.kind)) {
      throw new AttemptAborted("disconnected");
    }
    if (isTooLarge(reply))
      throw new UnreadableKey(`the server refused to return a part of the value: ${reply.message}`);
    throw this.#store.failure("reading", this.key, reply);
  }
}

function bytesOfReply(reply: RespValue): number {
  if (reply instanceof Uint8Array) return reply.length;
  return listOf(reply).reduce<number>((sum, item) => sum + bytesOfReply(item), 0);
}
