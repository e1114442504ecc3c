import { RecentRate } from "../../replication/replica/index.ts";
import type { LogRoom } from "../../storage/wal/index.ts";

/** A copy should end with this share of the room in use. The rest allows for wrong estimates. */
export const PLANNED_SHARE: number = 3 / 4;
/** A burst of writes may use this share of the room before it is taken for a lasting load. */
const BURST_SHARE = 1 / 4;
/** While clients give way, they may write this share of what the peer catches up on. */
const CLIENT_SHARE = 1 / 2;
/** A backlog that has not shrunk for this long is not expected to shrink by itself. */
const SHRINK_WAIT_MS = 30_000;
/** A copy is stopped when every estimate during this time has said that it cannot fit. */
const HOPELESS_MS = 10_000;

type Room = Pick<LogRoom, "backlogBytesMax" | "absentBytes" | "floorBytesPerSecond">;

/**
 * The part of the WAL that one peer has yet to get, with the bytes of all other groups in between. It computes how fast
 * the WAL may grow, in bytes per second, if the peer is to become current.
 */
export class Backlog {
  readonly #room: Room;
  readonly #caughtUp: RecentRate = new RecentRate();
  #lowest = { bytes: Number.POSITIVE_INFINITY, atMs: 0 };
  /** Once set, it lasts until the peer is current. Otherwise the backlog would stay at the threshold for ever. */
  #clientsGiveWay = false;
  #fittedAtMs: number | undefined;

  constructor(room: Room) {
    this.#room = room;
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
  isHopeless(finalBytes: number, nowMs: number): boolean {
    if (this.#fittedAtMs === undefined || finalBytes <= this.#room.backlogBytesMax) this.#fittedAtMs = nowMs;
    return nowMs - this.#fittedAtMs >= HOPELESS_MS;
  }

  /** `writtenBytes` is all that the WAL has written so far. */
  rateWhileFollowing(bytes: number, writtenBytes: number, nowMs: number): number {
    const { backlogBytesMax, absentBytes, floorBytesPerSecond } = this.#room;
    this.#caughtUp.sample(writtenBytes - bytes, nowMs);
    if (bytes < this.#lowest.bytes || bytes <= absentBytes) this.#lowest = { bytes, atMs: nowMs };
    this.#clientsGiveWay ||= bytes >= PLANNED_SHARE * backlogBytesMax || nowMs - this.#lowest.atMs >= SHRINK_WAIT_MS;
    if (!this.#clientsGiveWay) return Number.POSITIVE_INFINITY;
    return Math.max(floorBytesPerSecond, CLIENT_SHARE * (this.#caughtUp.perSecond ?? 0));
  }
}
