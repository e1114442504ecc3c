import type { CommandSpec } from "../../execution/commands/index.ts";
import { type PendingLocalCommand, QueuedReply } from "./requests/index.ts";
import { type Client, PUBLISHES, type SharedState } from "./state/index.ts";

/**
 * One connection's PUBLISH commands that wait for the other nodes, and its transactions without keys that do. Their
 * messages are already sent, so unlike other local commands they let later commands start.
 * Otherwise a pipeline would take one round trip per message.
 */
export class PendingPublishes {
  readonly #client: Client;
  readonly #shared: SharedState;
  #count = 0;

  constructor(client: Client, shared: SharedState) {
    this.#client = client;
    this.#shared = shared;
  }

  /** Whether a local command may start although earlier replies are missing. It must not overtake a write. */
  allows({ name }: CommandSpec): boolean {
    const areAllPublishes = this.#count === this.#client.replies.length;
    return areAllPublishes && PUBLISHES.has(name) && this.#shared.node.pubsub.mayPipeline;
  }

  /** Queues the command's reply. Returns false, and does nothing, if the command does not publish. */
  add(pending: PendingLocalCommand): boolean {
    const { name } = pending.command.spec;
    const isExec = name === "exec";
    if (!isExec && !PUBLISHES.has(name)) return false;
    const item = new QueuedReply(undefined);
    this.#client.replies.enqueue(item);
    // The transaction may have subscribed, and no message may arrive before that is confirmed.
    if (isExec) this.#client.replies.holdMessagesAfter(item);
    this.await(pending, item);
    return true;
  }

  /** Like `add`, for a command that already has an item in the reply queue. */
  await({ asyncReply, command, fromUs }: PendingLocalCommand, item: QueuedReply): void {
    const { timer, node } = this.#shared;
    this.#count += 1;
    asyncReply.await((reply) => {
      this.#count -= 1;
      timer.completedLocally(command, reply, timer.sinceUs(fromUs));
      if (this.#client.closed) return;
      item.reply = reply;
      this.#client.replies.complete(item);
      this.#client.wake();
      node.requestIteration();
    });
  }
}
