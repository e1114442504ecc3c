import type { NodeId } from "../../base/index.ts";
import type { Env } from "../../env/index.ts";
import { encodeKeyChangeMessage, type KeyChangeMessage, MessageTag } from "../../replication/messages/index.ts";
import { ChangeReceiver } from "./change-receiver.ts";
import { ChangeSender, type ChangeSenderDependencies } from "./change-sender.ts";
import { EventBroadcast, type EventBroadcastDependencies } from "./event-broadcast.ts";
import { QUEUED_BYTES_MAX } from "./limits.ts";

type Dependencies = EventBroadcastDependencies &
  Omit<ChangeSenderDependencies, "send"> & {
    readonly env: Env;
    /** Numbers the streams of changes, which receivers compare by order. */
    readonly streams: ChangeSenderDependencies["numbers"];
  };

/**
 * Creates the senders and the receiver of this folder, and delivers their messages: over the links to other nodes, and
 * directly to this node.
 */
export class KeyChangeLinks {
  readonly events: EventBroadcast;
  readonly receiver: ChangeReceiver;
  readonly #sender: ChangeSender;
  readonly #deps: Dependencies;

  constructor(deps: Dependencies) {
    const send = (to: Iterable<NodeId>, message: KeyChangeMessage): void => this.#send(to, message);
    this.#deps = deps;
    this.events = new EventBroadcast(deps);
    this.receiver = new ChangeReceiver({ ...deps, send });
    this.#sender = new ChangeSender({ ...deps, numbers: deps.streams, send });
  }

  #send(to: Iterable<NodeId>, message: KeyChangeMessage): void {
    const { self, links, env } = this.#deps;
    let bytes: Uint8Array | undefined;
    for (const node of to) {
      if (node !== self) {
        bytes ??= encodeKeyChangeMessage(message);
        links.send(node, bytes, QUEUED_BYTES_MAX);
      } else this.receive(self, message);
    }
    if (message.tag === MessageTag.feedPoll) env.requestIteration();
  }

  receive(from: NodeId, message: KeyChangeMessage): void {
    if (message.tag === MessageTag.feedPoll) this.#sender.onPoll(from, message.polledMs);
    else if (message.tag === MessageTag.feedStatus) this.receiver.onStatus(from, message.status);
    else if (message.tag === MessageTag.changes) this.receiver.onBatch(from, message.batch);
    else this.events.receive(message.events);
  }

  /**
   * Call this before connections write their replies, so that a write's notifications are sent along with its reply.
   */
  endIteration(): void {
    this.#sender.endIteration();
    this.events.endIteration();
  }

  tick(nowMs: number): void {
    this.#sender.tick(nowMs);
    this.receiver.tick();
  }
}
