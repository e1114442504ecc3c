import type { GroupId } from "sherd/core/base";
import { Violation } from "../world/index.ts";

/**
 * Checks the ReadIndex protocol (Raft thesis, section 6.4). Before any node replies to a read, the group's leader must
 * have confirmed its leadership in a round that started after the read arrived.
 */
export class ReadRounds {
  /** A logical clock, which orders events that have the same virtual time. */
  #moment = 0;
  /** The start time of each round, by group, node and context. */
  readonly #begun: Map<string, number> = new Map();
  /** The start time of each group's newest confirmed round. */
  readonly #confirmed: Map<GroupId, number> = new Map();

  began(group: GroupId, round: string): void {
    this.#begun.set(`${group} ${round}`, this.#next());
  }

  confirmed(group: GroupId, round: string): void {
    const began = this.#begun.get(`${group} ${round}`);
    if (began === undefined) throw broken(`group ${group}: round ${round} is confirmed, but it was never started`);
    this.#confirmed.set(group, Math.max(began, this.#confirmed.get(group) ?? 0));
  }

  /** Records the arrival of a read. The caller must pass the returned time to `answered`. */
  came(): number {
    return this.#next();
  }

  /** `groups` are the shards that have owned the read's slot. */
  answered(groups: readonly GroupId[], came: number, what: string): void {
    if (groups.some((group) => (this.#confirmed.get(group) ?? 0) > came)) return;
    throw broken(
      `group ${groups.join(" or ")}: ${what} was answered, but no round that started after it was confirmed`,
    );
  }

  #next(): number {
    this.#moment += 1;
    return this.#moment;
  }
}

const broken = (detail: string): Violation =>
  new Violation("a read waits for a ReadIndex round that started after it arrived", detail);
