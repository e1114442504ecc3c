import { type CauseKind, failsItsPlace, KINDS, preventsLeading } from "./kinds.ts";
import { concerns, describePlace, type Place } from "./place.ts";
import { hasConnectedQuorum, type Voters } from "./quorums.ts";
import { explainedPeriods } from "./tracing.ts";

/** A period that includes both ends. While it lasts, `untilMs` is infinite. */
export interface Period {
  readonly fromMs: number;
  readonly untilMs: number;
}

/** Something that was wrong at one place for a period. */
export interface Cause extends Period {
  readonly kind: CauseKind;
  readonly place: Place;
}

/** What a client needed. Without `group` it needed every group, and without `host` it may have used any host. */
export interface Service extends Period {
  readonly group?: number | undefined;
  readonly host?: string | undefined;
}

interface Membership extends Period {
  readonly voters: Voters;
}

type Open<T extends Period> = Omit<T, "untilMs"> & { untilMs: number };

const overlap = (one: Period, other: Period): boolean => one.fromMs <= other.untilMs && other.fromMs <= one.untilMs;

export const keyOf = (kind: CauseKind, place: Place): string => `${kind} (${describePlace(place)})`;

export const describeCause = ({ kind, place, fromMs, untilMs }: Cause): string =>
  `${keyOf(kind, place)} from ${Math.round(fromMs)} ms${Number.isFinite(untilMs) ? ` to ${Math.round(untilMs)} ms` : " on"}`;

/** What was wrong in a run, when and where. It knows nothing of the simulator, and all times are the caller's. */
export class FaultRecord {
  readonly #causes: Open<Cause>[] = [];
  readonly #byKind: Map<CauseKind, Cause[]> = new Map();
  /** The newest cause of each kind and place. */
  readonly #newest: Map<string, Open<Cause>> = new Map();
  readonly #memberships: Map<number, Open<Membership>[]> = new Map();
  readonly #refresh: () => void;

  /** `refresh` is called before each query, so that an observer can add what has just happened. */
  constructor(refresh: () => void = () => {}) {
    this.#refresh = refresh;
  }

  /** Adds a cause, or extends the last one of its kind and place if they touch. Without `untilMs`, it lasts until `end`. */
  add(kind: CauseKind, place: Place, fromMs: number, untilMs: number = Number.POSITIVE_INFINITY): void {
    const key = keyOf(kind, place);
    const newest = this.#newest.get(key);
    if (newest !== undefined && newest.fromMs <= fromMs && fromMs <= newest.untilMs) {
      newest.untilMs = Math.max(newest.untilMs, untilMs);
      return;
    }
    const cause = { kind, place, fromMs, untilMs };
    this.#causes.push(cause);
    if (this.#byKind.get(kind)?.push(cause) === undefined) this.#byKind.set(kind, [cause]);
    this.#newest.set(key, cause);
  }

  /** Ends the cause, if it still lasts. */
  end(kind: CauseKind, place: Place, atMs: number): void {
    const newest = this.#newest.get(keyOf(kind, place));
    if (newest?.untilMs === Number.POSITIVE_INFINITY) newest.untilMs = atMs;
  }

  /** Records the group's voters from this time on. The first ones also count for all earlier times. */
  setVoters(group: number, voters: Voters, atMs: number): void {
    const memberships = this.#memberships.get(group) ?? [];
    this.#memberships.set(group, memberships);
    const last = memberships.at(-1);
    if (last !== undefined) last.untilMs = atMs;
    const fromMs = last === undefined ? Number.NEGATIVE_INFINITY : atMs;
    memberships.push({ voters, fromMs, untilMs: Number.POSITIVE_INFINITY });
  }

  /** Returns all that was recorded in the period, also the symptoms that nothing explains. This is only for reports. */
  seenDuring(period: Period): readonly Cause[] {
    this.#refresh();
    return this.#causes.filter((cause) => overlap(cause, period));
  }

  /**
   * Returns all causes that overlap the period, wherever they were. A symptom is cut to the times for which an injected
   * cause explains it. All other queries build on this one.
   */
  during(period: Period): readonly Cause[] {
    return this.seenDuring(period).flatMap((seen) => {
      const kind = KINDS[seen.kind];
      if (kind.origin !== "symptom") return seen;
      const causes = kind.causes.flatMap((cause) => this.#byKind.get(cause) ?? []);
      return explainedPeriods(seen, kind, causes)
        .filter((explained) => overlap(explained, period))
        .map((explained) => ({ ...seen, ...explained }));
    });
  }

  /**
   * Returns the causes that could have disturbed a request: those at the client's host, at the group or any of its
   * voters, and on the links between these hosts. A cause can act after its end, so the caller begins the period earlier.
   */
  causesOf(service: Service): readonly Cause[] {
    const causes = this.during(service);
    const { group, host } = service;
    if (group === undefined || !this.#memberships.has(group))
      return causes.filter(({ place }) => concerns(place, group));
    const hosts = new Set(this.votersDuring(group, service).flat(2));
    if (host !== undefined) hosts.add(host);
    return causes.filter(({ place }) => concerns(place, group, hosts));
  }

  /**
   * Returns the causes that could have kept the group from serving at all. There are none if one quorum, the client's
   * host and the links between them worked throughout the period, and one of that quorum kept up with applying.
   */
  causesOfOutage(service: Service): readonly Cause[] {
    const causes = this.causesOf(service).filter(({ kind }) => failsItsPlace(kind) || preventsLeading(kind));
    return this.#leaveQuorum(causes, service) ? [] : causes;
  }

  /** Whether a quorum's hosts, replicas and links worked throughout the period, however busy they were. */
  hadQuorum(service: Service): boolean {
    const failures = this.causesOf(service).filter(({ kind }) => failsItsPlace(kind) && kind !== "leader busy");
    return this.#leaveQuorum(failures, service);
  }

  #leaveQuorum(causes: readonly Cause[], service: Service): boolean {
    const places = {
      failed: causes.filter(({ kind }) => failsItsPlace(kind)).map(({ place }) => place),
      lagging: causes.filter(({ kind }) => preventsLeading(kind)).map(({ place }) => place),
    };
    const groups = service.group === undefined ? [...this.#memberships.keys()] : [service.group];
    const hasQuorum = (group: number): boolean => {
      const memberships = this.votersDuring(group, service);
      return memberships.length > 0 && hasConnectedQuorum(group, memberships.flat(), places, service.host);
    };
    return groups.length > 0 && groups.every(hasQuorum);
  }

  /** Returns each configuration that the group had in the period. */
  votersDuring(group: number, period: Period): Voters[] {
    return (this.#memberships.get(group) ?? []).filter((one) => overlap(one, period)).map(({ voters }) => voters);
  }
}
