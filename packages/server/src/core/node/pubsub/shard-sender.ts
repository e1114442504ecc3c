import { coverageProbe, type GroupId, type NodeId } from "../../base/index.ts";
import type { ShardMessage } from "../../execution/scripting/index.ts";
import { encodeNumbered, MessageTag, type ShardPosition } from "../../replication/messages/index.ts";
import type { Replica } from "../../replication/replica/index.ts";
import { PUBLISHED_QUEUE_BYTES_MAX } from "../broadcast.ts";
import { RecentMessages } from "./recent-messages.ts";

/** One resend fills at most half of a link's queue. The receiver then asks for the rest. */
const RESEND_BYTES_MAX: number = PUBLISHED_QUEUE_BYTES_MAX / 2;

interface ShardSenderDependencies {
  readonly replicas: ReadonlyMap<GroupId, Replica>;
  /** These two reach this node too. */
  send(to: NodeId, message: Uint8Array): void;
  sendToAll(message: Uint8Array): void;
  queuedBytes(to: NodeId): number;
}

/** A leader that has applied an entry of its own term has every committed message, and replays no old ones. */
export const isCurrentLeader = ({ leads, stateMachine, term }: Replica): boolean =>
  leads && stateMachine.applied.term === term;

/** Sends the messages of the groups that this node leads, says how far each group has got, and resends on request. */
export class ShardSender {
  readonly #deps: ShardSenderDependencies;
  readonly #recent = new RecentMessages<number>();
  /** The replicas that have become leaders, and have not reported yet. */
  readonly #newLeaders = new Set<Replica>();

  constructor(deps: ShardSenderDependencies) {
    this.#deps = deps;
  }

  /** Every replica calls this for each message that it applies. */
  onApplied(group: GroupId, number: number, published: ShardMessage, isProposer: boolean): void {
    const bytes = encodeNumbered({ tag: MessageTag.shardPublished, group, number, published });
    this.#recent.add(group, number, bytes);
    const replica = this.#deps.replicas.get(group);
    if (isProposer || (replica !== undefined && isCurrentLeader(replica))) this.#deps.sendToAll(bytes);
  }

  onRoleChanged(replica: Replica): void {
    if (replica.leads) this.#newLeaders.add(replica);
    else this.#newLeaders.delete(replica);
  }

  get hasNewLeaders(): boolean {
    return this.#newLeaders.size > 0;
  }

  /** Returns true if a new leader has caught up, and should report the messages that its predecessor may not have sent. */
  takeNewLeaders(mayHaveEvents: boolean): boolean {
    let hasMessages = false;
    for (const replica of this.#newLeaders) {
      if (replica.leads && !isCurrentLeader(replica)) continue;
      this.#newLeaders.delete(replica);
      hasMessages ||= replica.leads && (mayHaveEvents || (replica.stateMachine.lastMessage ?? 0) > 0);
    }
    return hasMessages;
  }

  /** Reports the last number of each group that this node leads. */
  report(nodes: Iterable<NodeId>): void {
    const positions: ShardPosition[] = [];
    for (const replica of this.#deps.replicas.values()) {
      const number = replica.stateMachine.lastMessage;
      if (number !== undefined && isCurrentLeader(replica))
        positions.push({ group: replica.group, number, isFinal: false });
    }
    if (positions.length === 0) return;
    const bytes = encodeNumbered({ tag: MessageTag.shardPositions, positions });
    for (const node of nodes) this.#deps.send(node, bytes);
  }

  /** A request that cannot be served now is ignored. The receiver repeats it after the next report. */
  resend(to: NodeId, group: GroupId, from: number): void {
    const last = this.#deps.replicas.get(group)?.stateMachine.lastMessage;
    if (last === undefined || last < from || this.#deps.queuedBytes(to) > RESEND_BYTES_MAX) return;
    coverageProbe("pubsub: messages resent");
    const messages = this.#recent.matching(group, (number, found) => number === from + found, RESEND_BYTES_MAX);
    for (const { bytes } of messages) this.#deps.send(to, bytes);
    if (from + messages.length > last) return;
    const positions = [{ group, number: last, isFinal: messages.length === 0 }];
    this.#deps.send(to, encodeNumbered({ tag: MessageTag.shardPositions, positions }));
  }

  tick(nowMs: number): void {
    this.#recent.tick(nowMs);
  }
}
