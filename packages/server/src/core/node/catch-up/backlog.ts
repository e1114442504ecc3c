import { RecentRate } from "../../replication/replica/index.ts";
import type { LogRoom } from "../../storage/wal/index.ts";

/** A copy should end with this share of the room in use. The rest allows for wrong estimates. */
export const PLANNED_SHARE: number = 3 / 4;
/** A burst of writes may use this share of the room before it is taken for a lasting load. */
const BURST_SHARE = 1 / 4;
/** While clients give way, they may write this share of what the peer catches up on. */
const CLIENT_SHARE = 1 / 2;
/** Clients give way to a follower when its backlog would reach the planned share within this time. */
const FORESIGHT_SECONDS = 60;
/** In each such period of giving way, the backlog must shrink at a quarter of the floor's rate or faster. */
const TRIAL_SECONDS = 30;
/** A failed trial is repeated after a delay, which doubles with each failure in a row. */
const RETRY_MS = { min: 60_000, max: 960_000 } as const;
/**
 * Clients that have given way for `afterMs` are released when the backlog is down to `share` of the room. If it grows
 * back by `regrownShare`, they outrun the peer, and give way until it is current. It would never get there otherwise.
 */
const RELEASE = { afterMs: 300_000, share: 1 / 2, regrownShare: 1 / 64 } as const;
/** An estimate stops a copy only within this first share of its rows, or beyond this share of the room. */
const STOPPABLE = { copiedShare: 1 / 10, usedShare: 7 / 8 } as const;
/** A copy is stopped when every estimate during this time has said that it cannot fit. */
const HOPELESS_MS = 10_000;

type Room = Pick<LogRoom, "backlogBytesMax" | "floorBytesPerSecond">;

/**
 * The part of the WAL that one peer has yet to get, with the bytes of all other groups in between. It computes how fast
 * the WAL may grow, in bytes per second, if the peer is to become current.
 */
export class Backlog {
  readonly #room: Room;
  readonly #caughtUp: RecentRate = new RecentRate();
  readonly #growth: RecentRate = new RecentRate();
  /** The start of the current period of giving way. `sinceMs` is the start of the first one in a row. */
  #trial: { readonly bytes: number; readonly atMs: number; readonly sinceMs: number } | undefined;
  #failure: { readonly peerRate: number; readonly atMs: number; readonly delayMs: number } | undefined;
  #releasedAtBytes: number | undefined;
  #fittedAtMs: number | undefined;

  constructor(room: Room) {
    this.#room = room;
  }

  /** The peer's rate when slowing the clients did not help, until that rate doubles or the backlog shrinks. */
  get insufficientRate(): number | undefined {
    return this.#failure?.peerRate;
  }

  rateWhileCopying(bytes: number, remainingMs: number | undefined): number {
    const { backlogBytesMax, floorBytesPerSecond } = this.#room;
    const leftBytes = PLANNED_SHARE * backlogBytesMax - bytes;
    if (leftBytes <= 0) return floorBytesPerSecond;
    if (remainingMs === undefined) return Number.POSITIVE_INFINITY;
    const rate = (1_000 * leftBytes) / Math.max(remainingMs, 1_000);
    if (bytes < BURST_SHARE * backlogBytesMax && rate > 2 * floorBytesPerSecond) return Number.POSITIVE_INFINITY;
    return Math.max(floorBytesPerSecond, rate);
  }

  /** `finalBytes` is the size that the backlog will at least have at the end of the copy. */
  isHopeless(bytes: number, finalBytes: number, copiedShare: number, nowMs: number): boolean {
    if (this.#fittedAtMs === undefined || finalBytes <= this.#room.backlogBytesMax) this.#fittedAtMs = nowMs;
    const mayStop = copiedShare < STOPPABLE.copiedShare || bytes >= STOPPABLE.usedShare * this.#room.backlogBytesMax;
    return mayStop && nowMs - this.#fittedAtMs >= HOPELESS_MS;
  }

  /** `writtenBytes` is all that the WAL has written so far. */
  rateWhileFollowing(bytes: number, writtenBytes: number, nowMs: number): number {
    const { backlogBytesMax, floorBytesPerSecond } = this.#room;
    this.#caughtUp.sample(writtenBytes - bytes, nowMs);
    this.#growth.sample(bytes, nowMs);
    const peerRate = this.#caughtUp.perSecond ?? 0;
    const growth = this.#growth.perSecond ?? 0;
    this.#judgeTrial(bytes, peerRate, nowMs);
    if (this.#failure !== undefined) {
      const shrinks = growth < 0 && this.#trial === undefined && nowMs - this.#failure.atMs >= 1_000 * TRIAL_SECONDS;
      if (shrinks || peerRate > Math.max(floorBytesPerSecond, 2 * this.#failure.peerRate)) this.#failure = undefined;
    }
    const expectedBytes = bytes + FORESIGHT_SECONDS * growth;
    const runsOut = bytes >= BURST_SHARE * backlogBytesMax && expectedBytes >= PLANNED_SHARE * backlogBytesMax;
    const hasRegrown = bytes - (this.#releasedAtBytes ?? bytes) > RELEASE.regrownShare * backlogBytesMax;
    const mayTry = this.#failure === undefined || nowMs - this.#failure.atMs >= this.#failure.delayMs;
    if ((runsOut || hasRegrown) && mayTry) this.#trial ??= { bytes, atMs: nowMs, sinceMs: nowMs };
    return this.#trial === undefined
      ? Number.POSITIVE_INFINITY
      : Math.max(floorBytesPerSecond, CLIENT_SHARE * peerRate);
  }

  #judgeTrial(bytes: number, peerRate: number, nowMs: number): void {
    const trial = this.#trial;
    if (trial === undefined || nowMs - trial.atMs < 1_000 * TRIAL_SECONDS) return;
    this.#trial = undefined;
    if (trial.bytes - bytes < (TRIAL_SECONDS * this.#room.floorBytesPerSecond) / 4) {
      const delayMs = this.#failure === undefined ? RETRY_MS.min : Math.min(2 * this.#failure.delayMs, RETRY_MS.max);
      this.#failure = { peerRate, atMs: nowMs, delayMs };
      return;
    }
    this.#failure = undefined;
    const mayRelease = this.#releasedAtBytes === undefined && nowMs - trial.sinceMs >= RELEASE.afterMs;
    if (mayRelease && bytes <= RELEASE.share * this.#room.backlogBytesMax) this.#releasedAtBytes = bytes;
    else this.#trial = { ...trial, bytes, atMs: nowMs };
  }
}
