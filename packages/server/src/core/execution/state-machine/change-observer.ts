/**
 * Identifies the connection that has sent a write, so that NOLOOP can leave out its invalidations. It is unique in the
 * cluster. It travels with the request and is not in the write's entry, so only the proposer knows it.
 */
export type WriterId = string;
/** The writer is not known or has not asked for NOLOOP, or there are several. Every client is told of such a change. */
export const NO_WRITER: WriterId = "";

/**
 * Observes which keys change at a leader, for client-side caching. It is told before any read can see the change, and
 * may be told of a change that then does not happen.
 */
export interface ChangeObserver {
  /** The key is valid only during the call. */
  changed(key: Uint8Array, writer: WriterId): void;
  /** Whole databases have been flushed or swapped. */
  allChanged(): void;
}
