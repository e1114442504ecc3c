/**
 * lanes: the connections to the shards' leaders that clients share. A *lane* belongs to one user, one state of the
 * connection, one shard and one kind of request. A client's own connection is its *home*.
 *
 * Invariants
 * - Lanes affect only speed. A request that gets no lane, or no result there, can always be sent home.
 * - A lane carries commands only after a node of the right cluster has confirmed its user.
 * - A lane is never paused, and its commands in flight are bounded.
 * - Every request ends: with its replies, when its lane closes, or when it is hedged.
 *
 * It does not: decide which clients and commands may use a lane, or repeat anything.
 */

export { type LaneIdentity, laneIdentityOf } from "./identity.ts";
export { LANE_BYTES_MAX, Lane, type LaneRequest } from "./lane.ts";
export { LaneKind, Lanes } from "./lanes.ts";
