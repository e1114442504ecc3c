import { ByteReader, ByteWriter } from "../../../base/index.ts";
import { OK, type Reply } from "../../commands/index.ts";
import type { ScriptDependencies, ShardMessage } from "../../scripting/index.ts";
import type { ShardFeature, ShardState, SystemRowWriter } from "../feature.ts";
import { SHARD_MESSAGES_CODEC } from "../notifications/shard-messages.ts";
import { withDecoded } from "../two-phase/decode-argument.ts";

const ROW = "messages";

/**
 * Numbers the pub/sub messages of a group's log, and passes them to the node on every replica. Only the count is
 * stored. All replicas give a message the same number, so a receiver can tell repeated and missing messages, whichever
 * leader has sent them (`node/pubsub`).
 */
export class MessageFeature implements ShardFeature<"recordPublish"> {
  readonly operations: ShardFeature<"recordPublish">["operations"] = {
    recordPublish: ({ args }) => this.addEncoded(args[0] as Uint8Array),
  };
  /** The number of the last message, or 0. */
  last: number;
  #stored: number;
  readonly #state: Pick<ShardState, "keyspace" | "context">;
  readonly #onMessage: ScriptDependencies["onMessage"];

  constructor(state: Pick<ShardState, "keyspace" | "context">, onMessage: ScriptDependencies["onMessage"]) {
    const row = state.keyspace.system(ROW);
    this.#state = state;
    this.#onMessage = onMessage;
    this.last = row === undefined ? 0 : new ByteReader(row).u64();
    this.#stored = this.last;
  }

  add(message: ShardMessage): void {
    this.last += 1;
    this.#onMessage?.(this.#state.keyspace.group, this.last, message, this.#state.context.notifier.isProposer);
  }

  addEncoded(bytes: Uint8Array): Reply {
    return withDecoded(SHARD_MESSAGES_CODEC, bytes, (messages) => {
      for (const message of messages) this.add(message);
      return OK;
    });
  }

  save({ put }: SystemRowWriter): void {
    if (this.last === this.#stored) return;
    this.#stored = this.last;
    const out = new ByteWriter(8);
    out.u64(this.last);
    put(ROW, out.copy());
  }
}
