/**
 * Identifies the connection that has sent a write, and is unique in the cluster. A connection with CLIENT TRACKING
 * NOLOOP gets no invalidations for its own writes. The id travels with the request but is not logged, so only the
 * replica that proposes the write knows it.
 */
export type WriterId = string;
/** The writer is not known or has not asked for NOLOOP, or there are several. Every client is told of such a change. */
export const NO_WRITER: WriterId = "";

/**
 * Observes which keys change at a leader, for client-side caching. It is told before any read can see the change, and
 * may be told of a change that then does not happen.
 */
export interface ChangeObserver {
  /** `database` is the clients' number for it. The key is valid only during the call. */
  changed(database: number, key: Uint8Array, writer: WriterId): void;
  /** Any key may have changed, for example because a database was cleared or swapped. */
  allChanged(): void;
}
