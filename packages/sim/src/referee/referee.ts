import { latin1Bytes, type Slot } from "sherd/core/base";
import { slotOfKey } from "sherd/core/execution/commands";
import { placementsOf } from "sherd/core/replication/cluster";
import type { Handovers, Watched } from "../checkers/index.ts";
import type { CauseKind, FaultRecord, Observer, Period, Place } from "../evidence/index.ts";
import { type Incident, judge, type Verdict } from "../excuses/index.ts";
import type { SimHost, Sizes } from "../node/index.ts";
import { Violation, type World } from "../world/index.ts";
import { OwnSessions } from "./own-sessions.ts";
import { handoverSource, smallLimitsOf, stateSource } from "./sources.ts";

const EVIDENCE = "an error has a cause";
/** A healthy node learns of a handover within this time. */
const OUTDATED_MAP_MS = 1_000;

/** The parts of a `Cluster` that a referee needs. */
interface Observed {
  readonly world: World;
  readonly hosts: readonly SimHost[];
  readonly spares: readonly SimHost[];
  readonly observer: Observer;
  readonly handovers: Handovers;
}

/** Completes a cluster's record of faults, and judges the incidents of its clients by it. */
export class Referee {
  readonly world: World;
  readonly observer: Observer;
  readonly sessions: OwnSessions = new OwnSessions((...query) => this.#ownersBetween(...query));
  readonly #record: FaultRecord;
  readonly #hosts: readonly SimHost[];
  readonly #handovers: Handovers;
  /** The SHA-1 of each script that a node has acknowledged. */
  readonly #scripts: Set<string> = new Set();
  readonly #firstAttemptsMs: Map<string, number> = new Map();
  readonly #inFlight: Map<CauseKind, number> = new Map();

  constructor({ world, hosts, spares, observer, handovers }: Observed, sizes?: Sizes) {
    this.world = world;
    this.observer = observer;
    this.#record = observer.record;
    this.#hosts = [...hosts, ...spares];
    this.#handovers = handovers;
    for (const host of this.#hosts) observer.watch(stateSource(host));
    observer.watch(handoverSource(this.#hosts, handovers));
    for (const kind of sizes === undefined ? [] : smallLimitsOf(sizes)) observer.record.add(kind, {}, world.nowMs);
  }

  /** Records something that happens now, and lasts for `forMs`. */
  note(kind: CauseKind, place: Place, forMs = 0): void {
    this.#record.add(kind, place, this.world.nowMs, this.world.nowMs + forMs);
  }

  /** Records a request until the result is called. If its outcome is unknown, it stays in flight for good. */
  noteInFlight(kind: CauseKind): () => void {
    const change = (by: number): number => {
      const count = (this.#inFlight.get(kind) ?? 0) + by;
      this.#inFlight.set(kind, count);
      return count;
    };
    if (change(1) === 1) this.#record.add(kind, {}, this.world.nowMs);
    return () => {
      if (change(-1) === 0) this.#record.end(kind, {}, this.world.nowMs);
    };
  }

  /** Takes an attempt of a write in a client's session, and returns the time of its first one. */
  onAttempt(session: string, sequence: string): number {
    const write = `${session} ${sequence}`;
    const firstMs = this.#firstAttemptsMs.get(write) ?? this.world.nowMs;
    this.#firstAttemptsMs.set(write, firstMs);
    return firstMs;
  }

  onScriptCalled(sha: string): void {
    if (!this.#scripts.has(sha)) this.#record.add("script not loaded", { key: sha }, this.world.nowMs);
  }

  onScriptLoaded(sha: string): void {
    this.#scripts.add(sha);
    this.#record.end("script not loaded", { key: sha }, this.world.nowMs);
  }

  /** The shards that have owned the slot in the period, or so shortly before that a node may still ask them. */
  #ownersOf(slot: Slot, { fromMs }: Period): number[] {
    return this.#ownersBetween(slot, fromMs - OUTDATED_MAP_MS);
  }

  #ownersBetween(slot: Slot, fromMs: number, untilMs: number = Number.POSITIVE_INFINITY): number[] {
    const firstMomentFrom = (ms: number): number =>
      this.#handovers.all.find(({ moment }) => this.world.msOf(moment) >= ms)?.moment ?? Number.POSITIVE_INFINITY;
    return this.#handovers.ownersOf(slot, firstMomentFrom(fromMs), firstMomentFrom(untilMs));
  }

  /**
   * The groups that requests on these slots have needed. Without slots, or if a cross-shard batch has locked keys of their
   * shards, that may be any group. Returns undefined if no node runs that could name them.
   */
  groupsFor(slots: readonly Slot[] | undefined, period: Period): number[] | undefined {
    const owners = slots?.flatMap((slot) => this.#ownersOf(slot, period)) ?? [];
    const isLocked = this.#record
      .during(period)
      .some(({ kind, place }) => kind === "keys locked" && owners.includes(place.group as number));
    if (slots !== undefined && !isLocked) return [...new Set(owners)];
    const placements = this.#hosts.flatMap(({ node }) => (node === undefined ? [] : placementsOf(node.map)));
    return placements.length === 0 ? undefined : [...new Set(placements.map(({ group }) => group))];
  }

  /** Returns the incident of an EXEC that has aborted at the moment `until`, although this watched key is unchanged. */
  abortOf({ key, since, value }: Pick<Watched, "key" | "since"> & Partial<Watched>, until: number): Incident {
    const period = { fromMs: this.world.msOf(since), untilMs: this.world.msOf(until) };
    const slot = slotOfKey(latin1Bytes(key));
    const groups = this.#ownersOf(slot, period);
    return { ...period, anomaly: "aborted EXEC", command: "exec", key, slot, groups, wasAbsent: value === null };
  }

  verdictOn(incident: Incident): Verdict {
    const verdict = judge(incident, this.#record);
    if (verdict.isAllowed) this.world.coverage.count(`excuse: ${verdict.excuse}`);
    return verdict;
  }

  /** Throws a `Violation` unless the incident has its evidence. */
  require(incident: Incident, invariant: string = EVIDENCE): void {
    const verdict = this.verdictOn(incident);
    if (!verdict.isAllowed) throw new Violation(invariant, verdict.detail);
  }
}
