import type { GroupId, NodeId } from "../../../base/index.ts";
import type { ReadEvents, ShardEvents } from "../../../replication/messages/index.ts";
import { GROUP_SILENCE_MS_MAX } from "../receiver.ts";
import type { EventSubscribers } from "./types.ts";

/**
 * Notices the loss of `keymiss` events. A read is in no log, so only the node that has served it knows its event, and
 * nothing is resent. Reads do not wait for other nodes either, so a link that goes down may take the last events with it.
 */
export class ReadEventChecker {
  readonly #subscribers: () => EventSubscribers;
  /** The number of the last message of each connected node. */
  readonly #numbers = new Map<NodeId, number>();
  readonly #leaders = new Map<GroupId, NodeId>();
  readonly #reachesAllNodes: () => boolean;
  /** Since when some node has been unreachable, or when that last closed the subscribers. */
  #unreachedMs: number | undefined;
  /** A link has gone down since all nodes were last reachable. */
  #hasLostLink = false;

  constructor(subscribers: () => EventSubscribers, reachesAllNodes: () => boolean) {
    this.#reachesAllNodes = reachesAllNodes;
    this.#subscribers = subscribers;
  }

  /** Call this before the message's events are published. */
  check(from: NodeId, { number, events, setting }: ReadEvents): void {
    const before = events.length > 0 ? number - 1 : number;
    const isContinued = before === (this.#numbers.get(from) ?? 0);
    this.#numbers.set(from, number);
    if (!isContinued && setting.includes("m"))
      this.#subscribers().closeForMisses("the keymiss events of another node were lost");
  }

  /** An unreachable node may have served reads until its shard got this leader, and may never return to tell of them. */
  checkLeader(from: NodeId, { setting, ranges }: ShardEvents): void {
    if (!setting.includes("m")) return;
    for (const { group } of ranges) {
      const former = this.#leaders.get(group) ?? from;
      this.#leaders.set(group, from);
      if (former !== from && !this.#reachesAllNodes())
        this.#subscribers().closeForMisses("a shard has a new leader while a node is unreachable");
    }
  }

  linkDown(node: NodeId, recordsMisses: boolean): void {
    this.#numbers.delete(node);
    if (recordsMisses) this.#subscribers().closeForMisses("a node that may have had keymiss events is gone");
    this.#hasLostLink = true;
  }

  /**
   * An unreachable node may go on serving READONLY reads, whose events the subscribers who have come since then miss. These
   * are closed after each period, and when the node returns or is removed, because a restart resets its numbers.
   */
  tick(nowMs: number, recordsMisses: boolean): void {
    if (!recordsMisses || this.#reachesAllNodes()) {
      if (recordsMisses && this.#hasLostLink)
        this.#subscribers().closeForMisses("a node may have had keymiss events while it was unreachable");
      this.#unreachedMs = undefined;
      this.#hasLostLink = false;
      return;
    }
    this.#unreachedMs ??= nowMs;
    if (nowMs - this.#unreachedMs < GROUP_SILENCE_MS_MAX) return;
    this.#unreachedMs = nowMs;
    this.#subscribers().closeForMisses("a node that may have keymiss events is unreachable");
  }
}
