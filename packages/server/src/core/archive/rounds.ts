import { assert, type GroupId, groupId, type Index, index, type Term, u64At } from "../base/index.ts";
import { BOOTSTRAP, type Entry } from "../raft/index.ts";
import { type ClusterMap, coordinatorOf, layoutOf, originalIdOf } from "../replication/cluster/index.ts";
import { hasCommands } from "./operation-reader.ts";
import type { LogRead, LogRun } from "./types.ts";

/** A shard lowers its log time when it is this far ahead (docs/inside/time.md). Smaller steps count as clock skew. */
const TIME_STEP_BACK_MS_MAX = 5_000;
/** Where an entry has its timestamp (docs/formats/entry.md). */
const TIMESTAMP_OFFSET = 1;
/** A further deferred round replaces the newest one, so the time then advances in larger steps. */
const DEFERRED_ROUNDS_MAX = 256;

/** The last archived entry of a group. */
export interface LogPosition {
  readonly group: GroupId;
  readonly index: Index;
  readonly term: Term;
  readonly timeMs: number;
  /** All later entries get a later time than this. */
  readonly confirmedMs: number;
}

/** What an archiver needs to continue. It must be stored atomically with the runs that have been returned so far. */
export interface RoundsState {
  readonly history: History;
  /** The ids of the nodes' data directories. A cluster that is created again from its file has none of them. */
  readonly directories: readonly string[];
  readonly positions: readonly LogPosition[];
  /** The highest group id that has been in use. */
  readonly lastGroup: number;
  /** The time of the last complete round. */
  readonly roundMs: number;
  readonly restorableToMs: number;
}

/** If one of these changes, the logs alone no longer lead to the cluster's state. */
interface History {
  readonly cluster: string;
  readonly recovery: number;
  readonly skip: number;
}

type Confirmation = Pick<LogRead, "confirmedIndex" | "confirmedMs">;

interface Round {
  readonly map: ClusterMap;
  /** Each group's first confirmation in the round. Aiming at it lets the round end although the log keeps growing. */
  readonly targets: Map<GroupId, Confirmation>;
}

const historyOf = (map: ClusterMap): History => ({
  cluster: originalIdOf(map),
  recovery: map.recovery?.number ?? 0,
  skip: map.skips?.findLast(({ state }) => state === "decided")?.id ?? 0,
});

export type ClusterIdentity = Pick<RoundsState, "history" | "directories">;

export const identityOf = (map: ClusterMap): ClusterIdentity => ({
  history: historyOf(map),
  directories: [...map.nodes.values()].flatMap(({ directory }) => directory ?? []),
});

export function isSameCluster(earlier: ClusterIdentity, later: ClusterIdentity): boolean {
  if (earlier.history.cluster !== later.history.cluster) return false;
  return earlier.directories.length === 0 || earlier.directories.some((id) => later.directories.includes(id));
}

/** Returns the state after further rounds that have found no entries, and have made `toMs` restorable. */
export function extendedTo(state: RoundsState, toMs: number): RoundsState {
  return {
    ...state,
    positions: state.positions.map((one) => ({ ...one, confirmedMs: Math.max(one.confirmedMs, toMs) })),
    roundMs: Math.max(state.roundMs, toMs),
    restorableToMs: Math.max(state.restorableToMs, toMs),
  };
}

/**
 * Follows the logs of one timeline, and decides which times are restorable (docs/inside/archive.md). In a round, the
 * caller calls `begin`, passes the results of the `pending` reads to `accept` until none is left, and calls `end`.
 * A round is complete once it has ended and the logs have been read up to its targets.
 */
export class Rounds {
  /** Why the timeline cannot continue. The times that were restorable before remain so. */
  broken: string | undefined;
  #history: History | undefined;
  readonly #positions: Map<GroupId, LogPosition>;
  #directories: readonly string[];
  #lastGroup: number;
  #roundMs: number;
  #restorableToMs: number;
  #hasCompletedRound: boolean;
  /** The groups that the round must still read. */
  readonly #pending: Set<GroupId> = new Set();
  #round: Round | undefined;
  /** The rounds that have ended but are not complete, oldest first. They all have the current groups. */
  #deferred: Round[] = [];
  #completedMap: ClusterMap | undefined;

  constructor(stored?: RoundsState) {
    this.#history = stored?.history;
    this.#directories = stored?.directories ?? [];
    this.#positions = new Map(stored?.positions.map((position) => [position.group, position]));
    this.#lastGroup = stored?.lastGroup ?? 0;
    this.#roundMs = stored?.roundMs ?? 0;
    this.#restorableToMs = stored?.restorableToMs ?? 0;
    this.#hasCompletedRound = stored !== undefined;
  }

  get state(): RoundsState {
    assert(this.#history !== undefined && this.#hasCompletedRound, "a timeline begins with a complete round");
    return {
      history: this.#history,
      directories: this.#directories,
      positions: [...this.#positions.values()],
      lastGroup: this.#lastGroup,
      roundMs: this.#roundMs,
      restorableToMs: this.#restorableToMs,
    };
  }

  /** It holds once the runs that have been returned so far are stored. It is 0 at first. */
  get restorableToMs(): number {
    return this.#restorableToMs;
  }

  /** The map of the last round that this instance has completed. */
  get completedMap(): ClusterMap | undefined {
    return this.#completedMap;
  }

  get groups(): GroupId[] {
    return [...this.#positions.keys()];
  }

  /**
   * Abandons a round that has not ended, and begins one if it can. The map must have been requested after the last read
   * of the previous round had returned.
   */
  begin(map: ClusterMap): boolean {
    this.#abandon();
    if (!this.#continuesIn(map) || map.recovery?.isRunning === true) return false;
    const groups = [...map.shards, ...(map.slotlessShards ?? [])].map(({ group }) => group);
    const lastGroup = Math.max(map.lastRemoval?.lastGroup ?? 0, ...groups);
    if (this.#hasCompletedRound) this.#updateGroups(map, groups, lastGroup);
    else this.#positions.clear();
    if (this.broken !== undefined) return false;
    this.#lastGroup = lastGroup;
    this.#round = { map, targets: new Map() };
    for (const group of groups) this.#pending.add(group);
    return true;
  }

  /** The group that has waited longest comes first. A read from index 0 asks where the log ends. */
  pending(): { readonly group: GroupId; readonly from: Index }[] {
    return Array.from(this.#pending, (group) => ({
      group,
      from: index((this.#positions.get(group)?.index ?? -1) + 1),
    }));
  }

  /** Returns the entries to store, if there are any. */
  accept(group: GroupId, read: LogRead | "dropped" | "removed"): LogRun | undefined {
    if (this.#round === undefined || !this.#pending.has(group)) return undefined;
    if (read === "removed") return this.#abandon();
    if (read === "dropped") return this.#break(`shard ${group} no longer has the entries that the archive needs next`);
    const { confirmedIndex, confirmedMs, previousTerm, entries } = read;
    let position = this.#positions.get(group) ?? {
      group,
      index: confirmedIndex,
      term: previousTerm,
      timeMs: confirmedMs,
      confirmedMs,
    };
    if (previousTerm !== position.term || confirmedIndex < position.index)
      return this.#break(`the log of shard ${group} differs from the archived one`);
    if (confirmedMs > 0 && Math.max(position.timeMs, position.confirmedMs) - confirmedMs > TIME_STEP_BACK_MS_MAX)
      return this.#break(`the time of shard ${group} has gone back`);
    const target = this.#round.targets.get(group) ?? { confirmedIndex, confirmedMs };
    this.#round.targets.set(group, target);
    const [first, last] = [position.index, position.index + entries.length];
    const passed = [...this.#deferred, this.#round]
      .flatMap(({ targets }) => targets.get(group) ?? [])
      .filter((one) => first <= one.confirmedIndex && one.confirmedIndex <= last);
    const timesMs: number[] = [];
    for (const entry of entries) {
      assert(entry.index === position.index + 1, "archived entries are consecutive");
      position = passed.reduce(confirmed, position);
      position = { ...position, index: entry.index, term: entry.term, timeMs: this.timeOf(position, entry) };
      timesMs.push(position.timeMs);
    }
    this.#positions.set(group, passed.reduce(confirmed, position));
    this.#pending.delete(group);
    if (position.index < target.confirmedIndex) this.#pending.add(group);
    return entries.length > 0 ? { group, entries, timesMs } : undefined;
  }

  /**
   * Leaves the pending reads to later rounds, if it can. Without this, rounds grow with the backlog, and the time stands
   * still for as long. No read may be in flight.
   */
  defer(): void {
    const round = this.#round;
    if (round === undefined || [...this.#pending].some((group) => !round.targets.has(group))) return;
    // A shard without slots may be removed soon, which needs a complete round that has seen it so.
    const mayWait = (group: GroupId): boolean =>
      group === coordinatorOf(round.map) || isSlotless(this.#completedMap, group);
    if ((round.map.slotlessShards ?? []).every(({ group }) => mayWait(group))) this.#pending.clear();
  }

  /**
   * Returns whether the round has ended. The map must have been requested after its last read had returned, because a
   * recovery during the round may have removed entries on which the previous round depends.
   */
  end(map: ClusterMap): boolean {
    if (!this.#continuesIn(map) || this.#round === undefined || this.#pending.size > 0) return false;
    const ended = [...this.#deferred.slice(0, DEFERRED_ROUNDS_MAX - 1), this.#round];
    const complete = ended.splice(0, ended.findLastIndex((round) => this.#hasRead(round)) + 1);
    for (const round of complete.filter((one) => this.#hasRead(one))) this.#complete(round);
    this.#deferred = ended;
    this.#round = undefined;
    return true;
  }

  #hasRead({ targets }: Round): boolean {
    return [...targets].every(([group, target]) => (this.#positions.get(group)?.index ?? 0) >= target.confirmedIndex);
  }

  #complete(round: Round): void {
    // The positions may have the confirmations of rounds after a deferred one.
    const confirmations = [...(round === this.#round ? this.#positions : round.targets).values()];
    const roundMs = Math.max(this.#roundMs, Math.min(...confirmations.map(({ confirmedMs }) => confirmedMs)));
    this.#restorableToMs = this.restorableAfter(this.#roundMs, roundMs);
    this.#roundMs = roundMs;
    this.#completedMap = round.map;
    this.#hasCompletedRound = true;
  }

  /** See `LogRun.timesMs`. */
  timeOf(previous: LogPosition, entry: Entry): number {
    const timestampMs = hasCommands(entry) ? u64At(entry.data, TIMESTAMP_OFFSET) : 0;
    return Math.max(timestampMs, previous.timeMs, previous.confirmedMs + 1);
  }

  /** An entry of the latest round may depend on one that another group has committed after it was read. */
  restorableAfter(previousRoundMs: number, latestRoundMs: number): number {
    return Math.min(previousRoundMs, latestRoundMs);
  }

  /**
   * Returns a time at which each group's prefix includes every snapshot that was opened before the last complete round
   * began. Returns undefined while the time is unknown.
   */
  baseUsableFromMs(): number | undefined {
    if (this.#roundMs === 0) return undefined;
    return Math.max(this.#roundMs, ...Array.from(this.#positions.values(), ({ timeMs }) => timeMs));
  }

  #continuesIn(map: ClusterMap): boolean {
    const identity = identityOf(map);
    const found = identity.history;
    this.#history ??= found;
    const isSame = isSameCluster({ history: this.#history, directories: this.#directories }, identity);
    this.#directories = identity.directories;
    if (!isSame) this.#break("this is another cluster");
    else if (found.recovery !== this.#history.recovery) this.#break("the cluster has recovered from a lost quorum");
    else if (found.skip !== this.#history.skip) this.#break("a command has been skipped");
    return this.broken === undefined;
  }

  #updateGroups(map: ClusterMap, groups: readonly GroupId[], lastGroup: number): void {
    if (lastGroup !== this.#lastGroup || groups.length !== this.#positions.size) this.#deferred = [];
    for (let id = this.#lastGroup + 1; id <= lastGroup; id += 1)
      this.#positions.set(groupId(id), { group: groupId(id), ...BOOTSTRAP, timeMs: 0, confirmedMs: this.#roundMs });
    for (const group of this.groups.filter((one) => !groups.includes(one))) {
      if (this.#hasStayedEmpty(group, map)) this.#positions.delete(group);
      else this.#break(`shard ${group} was removed before its last entries were archived`);
    }
  }

  /** A slot that has passed through the shard since the last complete round has had at least two handovers. */
  #hasStayedEmpty(group: GroupId, map: ClusterMap): boolean {
    const earlier = this.#completedMap;
    if (earlier === undefined || !isSlotless(earlier, group)) return false;
    const before = layoutOf(earlier);
    return layoutOf(map).every((now) =>
      before.every((old) => old.to < now.from || now.to < old.from || now.epoch <= old.epoch + 1),
    );
  }

  #abandon(): undefined {
    this.#pending.clear();
    this.#round = undefined;
  }

  #break(reason: string): undefined {
    this.broken ??= reason;
    this.#abandon();
  }
}

const isSlotless = (map: ClusterMap | undefined, group: GroupId): boolean =>
  map?.slotlessShards?.some((shard) => shard.group === group) === true;

function confirmed(position: LogPosition, { confirmedIndex, confirmedMs }: Confirmation): LogPosition {
  return position.index >= confirmedIndex && confirmedMs > position.confirmedMs
    ? { ...position, confirmedMs }
    : position;
}
