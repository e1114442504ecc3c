import type { Index } from "../../base/index.ts";
import type { NodeServices, ReplicaView } from "./types.ts";

/** No round begins while this many are incomplete. */
const ROUNDS_MAX = 16;
/** A round that stays unconfirmed for this long wakes its group, whose heartbeats then repeat it to all followers. */
const WAKE_MS = 200;
const NEVER = Number.NEGATIVE_INFINITY;

interface Round {
  readonly context: number;
  readonly begunMs: number;
  /** The read index, once a quorum has confirmed the round. */
  index: Index | undefined;
}

/**
 * ReadIndex rounds that serve no read, but prove how current a leader's state is. They leave a quiescent group
 * quiescent. The role alone proves nothing, because substituted heartbeat responses can keep a deposed leader in it.
 * Those responses carry no context, so they confirm no round.
 */
export class BackgroundRounds {
  /** When the last round of this term began. */
  lastBegunMs: number = NEVER;
  /** This leader has applied every entry that any leader had committed before this monotonic time. */
  currentAsOfMs: number = NEVER;
  readonly #node: Pick<NodeServices, "raft" | "nextNumber">;
  readonly #replica: ReplicaView;
  /** The rounds that are unconfirmed or whose index is not applied, oldest first. */
  #rounds: Round[] = [];

  constructor(node: Pick<NodeServices, "raft" | "nextNumber">, replica: ReplicaView) {
    this.#node = node;
    this.#replica = replica;
  }

  /** Begins a round if that is possible now. The replica must lead. */
  begin(nowMs: number): void {
    const { group, term, stateMachine } = this.#replica;
    // Once an entry of this term is committed, the Raft core drops a round only when the leader steps down.
    if (stateMachine.applied.term !== term || this.#rounds.length >= ROUNDS_MAX) return;
    const context = this.#node.nextNumber();
    this.#rounds.push({ context, begunMs: nowMs, index: undefined });
    this.lastBegunMs = nowMs;
    this.#node.raft.readIndex(group, context, true);
    this.#replica.wake();
  }

  onConfirmed(context: number, index: Index): void {
    for (const round of this.#rounds) if (round.context === context) round.index = index;
  }

  /** Updates `currentAsOfMs`. Call this in every iteration for as long as that time is needed. */
  advance(nowMs: number): void {
    const { group, stateMachine } = this.#replica;
    let oldest = this.#rounds[0];
    while (oldest?.index !== undefined && oldest.index <= stateMachine.applied.index) {
      this.currentAsOfMs = oldest.begunMs;
      this.#rounds.shift();
      oldest = this.#rounds[0];
    }
    if (oldest !== undefined && nowMs - oldest.begunMs >= WAKE_MS) this.#node.raft.wake(group);
  }

  onStepDown(): void {
    this.#rounds = [];
    this.lastBegunMs = NEVER;
    this.currentAsOfMs = NEVER;
  }
}
