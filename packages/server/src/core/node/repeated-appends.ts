import { type GroupId, type Index, type NodeId, type Term } from "../base/index.ts";
import type { PeerLinks } from "../env/index.ts";
import { hasEntries, type OutMessage, previousIndexOf } from "../raft/index.ts";

interface SentAppend {
  readonly term: Term;
  readonly previous: Index;
  readonly bytes: number;
  readonly hasEntries: boolean;
  readonly mark: number;
}

/**
 * Recognizes the copies of an append that is still waiting for its link. While raft-rs probes a follower, as after an
 * election or a reconnection, it repeats the unanswered append with all its entries after every heartbeat response. It
 * keeps doing so, so it is safe to leave copies out.
 */
export class RepeatedAppends {
  readonly #links: Pick<PeerLinks, "sendMark" | "hasSent">;
  /** The last append of each group to each node, if it had to wait. */
  readonly #last: Map<NodeId, Map<GroupId, SentAppend>> = new Map();

  constructor(links: Pick<PeerLinks, "sendMark" | "hasSent">) {
    this.#links = links;
  }

  isStillQueued(to: NodeId, group: GroupId, term: Term, message: OutMessage): boolean {
    const last = this.#last.get(to)?.get(group);
    if (last?.term !== term || last.previous !== previousIndexOf(message)) return false;
    // Under load each copy has more entries. After an append without entries, however, a longer one is no copy.
    return (last.hasEntries || last.bytes === bytesOf(message)) && !this.#links.hasSent(to, last.mark);
  }

  /** Call this after a Raft message has been given to its link. */
  onSent(to: NodeId, group: GroupId, term: Term, message: OutMessage): void {
    const previous = previousIndexOf(message);
    if (previous === undefined) return;
    const mark = this.#links.sendMark(to);
    const groups = this.#last.get(to);
    if (this.#links.hasSent(to, mark)) return void groups?.delete(group);
    const append = { term, previous, bytes: bytesOf(message), hasEntries: hasEntries(message), mark };
    this.#last.set(to, (groups ?? new Map<GroupId, SentAppend>()).set(group, append));
  }

  onLinkDown(node: NodeId): void {
    this.#last.delete(node);
  }
}

const bytesOf = (message: OutMessage): number =>
  message.parts?.reduce((sum, { length }) => sum + length, 0) ?? message.bytes.length;
