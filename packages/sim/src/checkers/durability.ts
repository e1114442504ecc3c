import type { GroupId, Index } from "sherd/core/base";
import type { Entry, HardState } from "sherd/core/raft";
import type { Log, RecoveredGroup } from "sherd/core/storage/wal";
import { replaceMethods } from "../node/index.ts";
import { Violation } from "../world/index.ts";
import { claimOf } from "./raft-messages.ts";

/** What one node's WAL has reported as durable for one group. */
interface Group {
  /** Terms of the entries that were reported durable, by index. */
  readonly terms: Map<number, number>;
  /** The newest term and vote that were reported durable. */
  term: number;
  vote: number;
  /** From this index on, writes in flight may have replaced or dropped durable entries. */
  unsureFrom: number;
  inFlight: number;
  /** The index of the last durable entry. */
  last: number;
}

/**
 * Checks the durability of one node's WAL. Every entry that was reported durable and has not been released must be
 * recovered with the same term after a restart, and the term and vote must never regress. Recovery is done by the
 * production code from the simulated disk.
 */
export class Durability {
  readonly #name: string;
  readonly #groups: Map<GroupId, Group> = new Map();
  readonly #onTerm: (group: GroupId, term: number) => void;

  /** `onTerm` gets the durable term of a group after each append and after a recovery. */
  constructor(name: string, onTerm: (group: GroupId, term: number) => void = () => {}) {
    this.#onTerm = onTerm;
    this.#name = name;
  }

  /** Drops all expectations, because the disk has lost durable data. */
  forget(): void {
    this.#groups.clear();
  }

  termOf(group: GroupId): number {
    return this.#groups.get(group)?.term ?? 0;
  }

  /** Checks a newly opened WAL, and returns a wrapper that records its completed writes. */
  watch(log: Log): Log {
    this.#compare(log);
    for (const [group, found] of log.recovered) this.#found(group, found);
    const watched: Partial<Log> = {
      append: (group, hardState, entries, done) => {
        const state = this.#group(group);
        const first = entries[0]?.index;
        begin(state, first ?? Number.POSITIVE_INFINITY);
        log.append(group, hardState, entries, () => {
          appended(state, hardState, entries);
          this.#onTerm(group, state.term);
          done();
        });
      },
      reset: (group, index, term, hardState, done) => {
        const state = this.#group(group);
        begin(state, 0);
        log.reset(group, index, term, hardState, () => {
          state.terms.clear();
          state.last = index;
          keep(state, hardState);
          end(state);
          done();
        });
      },
      remove: (group, done) => {
        this.#groups.delete(group);
        log.remove(group, done);
      },
    };
    return replaceMethods(log, watched);
  }

  /** Checks that whatever an outgoing message acknowledges is durable on this node. */
  sent(message: Uint8Array): void {
    const claim = claimOf(message);
    const state = claim && this.#groups.get(claim.group);
    if (claim === undefined || state === undefined) return;
    const { group, kind, to, term, index } = claim;
    if (kind === "appended" && index > state.last) {
      this.#early(`group ${group}: index ${index} is acknowledged, but the last durable index is ${state.last}`);
    }
    if (kind === "voted" && (state.term < term || (state.term === term && state.vote !== to))) {
      const durable = `term ${state.term}, vote ${state.vote}`;
      this.#early(`group ${group}: ${to} is granted the vote in term ${term}, but the durable state is ${durable}`);
    }
  }

  /** Treats the recovered state as durable, whether or not it was reported as such before the restart. */
  #found(group: GroupId, { last, hardState }: RecoveredGroup): void {
    const state = this.#group(group);
    state.last = last;
    keep(state, hardState);
    this.#onTerm(group, state.term);
  }

  #group(group: GroupId): Group {
    let state = this.#groups.get(group);
    if (state === undefined) {
      state = { terms: new Map(), term: 0, vote: 0, unsureFrom: Number.POSITIVE_INFINITY, inFlight: 0, last: 0 };
      this.#groups.set(group, state);
    }
    return state;
  }

  #compare(log: Log): void {
    for (const [group, state] of this.#groups) {
      const found = log.recovered.get(group);
      if (found === undefined) {
        if (state.term > 0 || state.terms.size > 0) this.#lost(`group ${group} is not in the log any more`);
        // The group's first write had not completed.
        this.#groups.delete(group);
        continue;
      }
      this.#compareHardState(group, state, found);
      for (const [index, term] of state.terms) {
        if (index >= state.unsureFrom || index <= found.truncated.index) continue;
        const there = index > found.last ? undefined : log.term(group, index as Index);
        if (there !== term) this.#lost(`group ${group}, index ${index} of term ${term}: recovery found term ${there}`);
      }
      // The recovered state is the new baseline. Writes that were in flight have either completed or been lost.
      for (const index of state.terms.keys()) {
        if (index <= found.truncated.index || index >= state.unsureFrom) state.terms.delete(index);
      }
      state.unsureFrom = Number.POSITIVE_INFINITY;
      state.inFlight = 0;
    }
  }

  #compareHardState(group: GroupId, state: Group, { hardState }: RecoveredGroup): void {
    const kept =
      hardState.term > state.term ||
      (hardState.term === state.term && (state.vote === 0 || hardState.vote === state.vote));
    if (kept) return;
    const then = `term ${state.term}, vote ${state.vote}`;
    this.#lost(
      `group ${group}: ${then} were durable, but recovery found term ${hardState.term}, vote ${hardState.vote}`,
    );
  }

  #early(what: string): never {
    throw new Violation("acknowledgements and votes are durable before they are sent", `${this.#name}: ${what}`);
  }

  #lost(what: string): never {
    throw new Violation("durable WAL writes survive a restart", `${this.#name}: ${what}`);
  }
}

function begin(state: Group, firstReplaced: number): void {
  state.inFlight += 1;
  state.unsureFrom = Math.min(state.unsureFrom, firstReplaced);
}

function end(state: Group): void {
  state.inFlight -= 1;
  if (state.inFlight === 0) state.unsureFrom = Number.POSITIVE_INFINITY;
}

function keep(state: Group, hardState: HardState | undefined): void {
  if (hardState === undefined) return;
  state.term = hardState.term;
  state.vote = hardState.vote;
}

function appended(state: Group, hardState: HardState | undefined, entries: readonly Entry[]): void {
  keep(state, hardState);
  const first = entries[0];
  if (first !== undefined && state.terms.has(first.index)) {
    for (const index of state.terms.keys()) if (index >= first.index) state.terms.delete(index);
  }
  for (const entry of entries) state.terms.set(entry.index, entry.term);
  state.last = entries.at(-1)?.index ?? state.last;
  end(state);
}
