/**
 * Observes which keys change at a leader, for client-side caching. It is told before any read can see the change, and
 * may be told of a change that then does not happen.
 */
export interface ChangeObserver {
  /** `writer` is the chain id of the write (see `Request.chain`), or NO_CHAIN. The key is valid only during the call. */
  changed(key: Uint8Array, writer: number): void;
  /** Whole databases have been flushed or swapped. */
  allChanged(): void;
}
