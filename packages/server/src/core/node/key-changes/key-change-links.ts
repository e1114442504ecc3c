import type { NodeId } from "../../base/index.ts";
import type { Env, PeerLinks } from "../../env/index.ts";
import type { CurrentMap } from "../../replication/cluster/index.ts";
import { encodeKeyChangeMessage, type KeyChangeMessage, MessageTag } from "../../replication/messages/index.ts";
import { ChangeReceiver } from "./change-receiver.ts";
import { ChangeSender, type ChangeSenderDependencies } from "./change-sender.ts";
import { QUEUED_BYTES_MAX } from "./limits.ts";

type Dependencies = Omit<ChangeSenderDependencies, "send"> & {
  readonly self: NodeId;
  readonly env: Env;
  readonly links: Pick<PeerLinks, "send">;
  readonly map: CurrentMap;
  /** Numbers the streams of changes, which receivers compare by order. */
  readonly streams: ChangeSenderDependencies["numbers"];
};

/**
 * Creates the sender and the receiver of this folder, and delivers their messages: over the links to other nodes, and
 * directly to this node.
 */
export class KeyChangeLinks {
  readonly receiver: ChangeReceiver;
  readonly #sender: ChangeSender;
  readonly #deps: Dependencies;

  constructor(deps: Dependencies) {
    const send = (to: Iterable<NodeId>, message: KeyChangeMessage): void => this.#send(to, message);
    this.#deps = deps;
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
  }

  /**
   * Call this before connections write their replies, so that a write's invalidations are sent along with its reply.
   */
  endIteration(): void {
    this.#sender.endIteration();
  }

  tick(nowMs: number): void {
    this.#sender.tick(nowMs);
    this.receiver.tick();
  }
}
