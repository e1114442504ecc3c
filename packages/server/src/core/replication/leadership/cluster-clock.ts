import type { GroupId, NodeId } from "../../base/index.ts";
import type { Clock, Env } from "../../env/index.ts";
import type { ClockVotes } from "./clock-votes.ts";

/** A node follows corrections of its wall clock up to this size. A larger step needs a majority. */
const STEP_MS_MAX = 1_000;
/** Clocks agree if they are at most this far apart. NTP keeps them within 100 ms. */
const CLOCK_OFFSET_MS_MAX = 5_000;
/**
 * A delayed message makes its sender's clock appear to be behind. A peer's clock can therefore contradict the local one
 * only after its samples have been steady for STEADY_MS, which takes three leader hints. The hints that have queued up
 * while this node was blocked arrive together, each with another delay, and so are never steady.
 */
const STEADY_MS = 900;
const JITTER_MS_MAX = 250;
/**
 * A constant delay is steady too. But the offsets that two nodes measure between their clocks cancel out, except for the
 * delays in both directions. With a longer round trip than this, a sample contradicts nothing.
 */
const ROUND_TRIP_MS_MAX = 1_000;
/** The peers confirm a step of the wall clock within two leader hints, if they ever do. */
const CONFIRM_MS = 1_000;
/** A peer's sample counts for the time of four leader hints. */
const SAMPLE_AGE_MS_MAX = 2_000;
/** An agreement counts for this long, which bridges elections and slow links. */
const AGREEMENT_AGE_MS_MAX = 10_000;
/** After a start, requests wait this long for the clocks to agree. It is less than they may wait for a leader. */
const SETTLE_MS = 2_000;

/** In this file, the *base* of a clock is its reading minus the local monotonic clock. It changes when the clock steps. */
interface Sample {
  readonly baseMs: number;
  readonly heardMs: number;
  readonly steadySinceMs: number;
  /** The peer's clock at sending minus this host's at arrival. */
  readonly offsetMs: number;
  readonly isDelayed: boolean;
}

/** The lowest and the highest base among the clocks of a majority. */
interface Agreement {
  readonly lowMs: number;
  readonly highMs: number;
}

export interface ClockState {
  /** This host's wall clock minus the cluster's time. */
  readonly offsetMs: number;
  readonly isSkewed: boolean;
  readonly isKnown: boolean;
  /** Each peer's clock minus this host's. It is empty unless the time is unknown because the clocks disagree. */
  readonly disagreeing: readonly { readonly node: NodeId; readonly offsetMs: number }[];
}

type ClockEnv = Pick<Env, "monotonicMs" | "wallMs" | "log">;

/**
 * The node's time: its monotonic clock plus a base on which a majority of the wall clocks agrees (docs/inside/time.md).
 * Normally that is exactly the host's wall clock.
 */
export class ClusterClock implements Clock {
  /** The time is unknown although a majority has reported its clocks. It changes only in `tick`. */
  isDisputed = false;
  readonly #self: NodeId;
  readonly #env: ClockEnv;
  readonly #voters: () => readonly NodeId[];
  readonly #votes: ClockVotes;
  readonly #samples: Map<NodeId, Sample> = new Map();
  readonly #startedMs: number;
  #baseMs: number | undefined;
  #agreement: Agreement | undefined;
  #agreedMs = 0;
  #majorityHeardMs: number | undefined;
  /** The latest comparison has found an agreement. */
  #isConfirmed = false;
  /** Since when the host's wall clock has been more than a small correction ahead of the node's time. */
  #aheadSinceMs: number | undefined;
  #checkedMs = 0;
  readonly #lowerings: Map<GroupId, number> = new Map();
  #isAlone = false;
  #wasSkewed = false;

  /**
   * A majority is counted among the connected nodes and `voters`, which count even while they are down. `voters` is
   * empty while the node does not know its cluster.
   */
  constructor(self: NodeId, env: ClockEnv, voters: () => readonly NodeId[], votes: ClockVotes) {
    this.#self = self;
    this.#env = env;
    this.#voters = voters;
    this.#votes = votes;
    this.#startedMs = env.monotonicMs();
    this.#compareClocks(this.#startedMs);
  }

  timeMs(): number {
    if (this.#baseMs === undefined) return 0;
    const nowMs = this.#env.monotonicMs();
    const wallMs = this.#env.wallMs();
    return Math.max(0, Math.floor(this.#follow(wallMs - nowMs, nowMs) ? wallMs : nowMs + this.#baseMs));
  }

  isFarAhead(timeMs: number): boolean {
    if (this.#agreement === undefined) return false;
    const limitMs = this.#agreement.highMs + CLOCK_OFFSET_MS_MAX;
    // This is called for every write. The first comparison nearly always decides, and reads no clock.
    if (timeMs <= this.#agreedMs + limitMs) return false;
    return timeMs > this.#env.monotonicMs() + limitMs && timeMs > this.timeMs() + CLOCK_OFFSET_MS_MAX;
  }

  get isKnown(): boolean {
    return this.#baseMs !== undefined;
  }

  /** The time is unknown, but the clocks may be about to agree. */
  get isSettling(): boolean {
    return !this.isKnown && this.#env.monotonicMs() - (this.#majorityHeardMs ?? this.#startedMs) < SETTLE_MS;
  }

  /**
   * Whether the wall clock has just stepped ahead, and the peers may be about to confirm that. The monotonic clock stops
   * while a host is suspended, so the node's time may be hours behind. The clocks are read once per `iterationMs`.
   */
  mayStepAhead(iterationMs: number): boolean {
    if (iterationMs !== this.#checkedMs) this.timeMs();
    this.#checkedMs = iterationMs;
    return this.#aheadSinceMs !== undefined && iterationMs - this.#aheadSinceMs < CONFIRM_MS;
  }

  /**
   * A lowering of log time shows that a majority has corrected its clocks. A node that was cut off may have missed
   * that, and would raise log time again as a leader. It therefore gives up a time that no majority confirms.
   */
  noteLowerings(group: GroupId, count: number): void {
    if (count === 0 || count <= (this.#lowerings.get(group) ?? 0)) return;
    this.#lowerings.set(group, count);
    if (this.#isConfirmed || !this.isKnown) return;
    this.#baseMs = undefined;
    this.#agreement = undefined;
    this.#majorityHeardMs = this.#env.monotonicMs();
  }

  /** The offset of the node's clock that the hints to it report. A small one is left out. */
  offsetToReport(node: NodeId): number | undefined {
    const offsetMs = this.#samples.get(node)?.offsetMs ?? 0;
    return Math.abs(offsetMs) > STEP_MS_MAX / 2 ? offsetMs : undefined;
  }

  /**
   * Records a peer's wall clock at the time at which it sent a message that has arrived at the monotonic `nowMs`.
   * `reportedMs` is the offset that the peer has measured for this host's clock.
   */
  heard(node: NodeId, wallMs: number, nowMs: number, reportedMs = 0): void {
    const offsetMs = wallMs - this.#env.wallMs();
    const isDelayed = Math.abs(offsetMs + reportedMs) > ROUND_TRIP_MS_MAX;
    const baseMs = wallMs - nowMs;
    const last = this.#samples.get(node);
    const isSteady = last !== undefined && Math.abs(baseMs - last.baseMs) <= JITTER_MS_MAX;
    const steadySinceMs = isSteady ? last.steadySinceMs : nowMs;
    this.#samples.set(node, { baseMs, heardMs: nowMs, steadySinceMs, offsetMs, isDelayed });
    if (!this.isKnown) this.#compareClocks(nowMs);
  }

  /** The link to the node is down. */
  forget(node: NodeId): void {
    this.#samples.delete(node);
  }

  /** Compares the clocks, and logs changes. Returns true if `isDisputed` has changed. */
  tick(nowMs: number): boolean {
    const offsetMs = Math.round(this.#offsetOf(this.#compareClocks(nowMs)));
    const isSkewed = Math.abs(offsetMs) > CLOCK_OFFSET_MS_MAX;
    if (isSkewed && !this.#wasSkewed)
      this.#env.log("warn", "this host's clock differs from the cluster's time, so the node ignores it", { offsetMs });
    if (!isSkewed && this.#wasSkewed) this.#env.log("info", "this host's clock agrees with the cluster's time again");
    this.#wasSkewed = isSkewed;
    const isDisputed = !this.isKnown && this.#majorityHeardMs !== undefined && !this.isSettling;
    if (isDisputed === this.isDisputed) return false;
    this.isDisputed = isDisputed;
    if (isDisputed) this.#env.log("warn", "no majority of the clocks agrees, so this node does not know the time");
    return true;
  }

  get state(): ClockState {
    const ownMs = this.#env.wallMs() - this.#env.monotonicMs();
    const offsetMs = this.#offsetOf(ownMs);
    const peers = this.isDisputed ? [...this.#samples] : [];
    return {
      offsetMs,
      isSkewed: Math.abs(offsetMs) > CLOCK_OFFSET_MS_MAX,
      isKnown: this.isKnown,
      disagreeing: peers.map(([node, { baseMs }]) => ({ node, offsetMs: baseMs - ownMs })),
    };
  }

  #offsetOf(ownMs: number): number {
    if (this.#baseMs === undefined || this.#isAlone) return 0;
    if (!areClose(ownMs, this.#baseMs)) return ownMs - this.#baseMs;
    return this.#agreement === undefined ? 0 : ownMs - nearestIn(this.#agreement, ownMs);
  }

  /** Adopts the base of the host's wall clock, unless that has stepped. */
  #follow(ownMs: number, nowMs: number): boolean {
    const follows = this.#isAlone || (this.#baseMs !== undefined && areClose(ownMs, this.#baseMs));
    if (follows) this.#baseMs = ownMs;
    this.#aheadSinceMs = ownMs > (this.#baseMs ?? ownMs) ? (this.#aheadSinceMs ?? nowMs) : undefined;
    return follows;
  }

  /** Steps the node's time if a majority agrees on another. Returns the base of the host's wall clock. */
  #compareClocks(nowMs: number): number {
    const ownMs = this.#env.wallMs() - nowMs;
    const voters = this.#voters();
    if (voters.length === 0) return ownMs;
    const votes = new Set([this.#self, ...this.#samples.keys()].map((node) => this.#votes.voteOf(node)));
    const heard = votes.size;
    for (const node of voters) votes.add(this.#votes.voteOf(node));
    const majority = (Math.max(votes.size, this.#votes.countMin()) >> 1) + 1;
    this.#isAlone = majority === 1;
    this.#majorityHeardMs = heard >= majority ? (this.#majorityHeardMs ?? nowMs) : undefined;
    this.#follow(ownMs, nowMs);
    const bases = this.#votedBases(ownMs, nowMs);
    const agreement = closestAgreement(bases, majority);
    this.#isConfirmed = agreement !== undefined;
    if (agreement !== undefined) this.#adopt(agreement, ownMs, nowMs);
    // If a majority disagrees, this host's clocks may have stood still since the last agreement.
    else if (bases.length >= majority || nowMs - this.#agreedMs > AGREEMENT_AGE_MS_MAX) this.#agreement = undefined;
    return ownMs;
  }

  /** Returns one base for each vote that has a usable sample. */
  #votedBases(ownMs: number, nowMs: number): number[] {
    const bases = new Map([[this.#votes.voteOf(this.#self), ownMs]]);
    for (const [node, { baseMs, heardMs, steadySinceMs, isDelayed }] of this.#samples) {
      const vote = this.#votes.voteOf(node);
      if (nowMs - heardMs > SAMPLE_AGE_MS_MAX || bases.has(vote)) continue;
      if (areClose(baseMs, ownMs) || (!isDelayed && heardMs - steadySinceMs >= STEADY_MS)) bases.set(vote, baseMs);
      // A node that starts on an overloaded host may get only delayed hints.
      else if (!this.isKnown && Math.abs(baseMs - ownMs) <= CLOCK_OFFSET_MS_MAX) bases.set(vote, ownMs);
    }
    return [...bases.values()];
  }

  #adopt(agreement: Agreement, ownMs: number, nowMs: number): void {
    const oldMs = this.#baseMs;
    this.#agreement = agreement;
    this.#agreedMs = nowMs;
    if (oldMs !== undefined && areClose(oldMs, nearestIn(agreement, oldMs))) return;
    this.#baseMs = nearestIn(agreement, ownMs);
    const stepMs = Math.round(this.#baseMs - (oldMs ?? this.#baseMs));
    if (Math.abs(stepMs) > CLOCK_OFFSET_MS_MAX)
      this.#env.log("warn", "a majority of the clocks has stepped, and this node's time follows them", { stepMs });
  }
}

const areClose = (oneMs: number, otherMs: number): boolean => Math.abs(oneMs - otherMs) <= STEP_MS_MAX;

const nearestIn = ({ lowMs, highMs }: Agreement, baseMs: number): number => Math.min(Math.max(baseMs, lowMs), highMs);

/** Finds the `majority` clocks that are closest together, if they agree. */
function closestAgreement(bases: number[], majority: number): Agreement | undefined {
  bases.sort((left, right) => left - right);
  let best: Agreement | undefined;
  for (let at = 0; at + majority <= bases.length; at += 1) {
    const [lowMs, highMs] = [bases[at] as number, bases[at + majority - 1] as number];
    if (highMs - lowMs <= (best === undefined ? CLOCK_OFFSET_MS_MAX : best.highMs - best.lowMs))
      best = { lowMs, highMs };
  }
  return best;
}
