export interface ObjectInfo {
  readonly name: string;
  readonly bytes: number;
  readonly modifiedMs: number;
  /** The object's storage class, if that does not allow reading it now, as in Glacier. */
  readonly unreadableClass?: string;
}

/**
 * A directory, or a prefix in an S3 bucket. Names are relative to it, and use `/`. An object appears atomically, and is
 * durable when the call that writes it resolves. Every call ends in bounded time.
 *
 * A call that fails throws a `SherdError` that names the object. Its code is `SHERD_STORAGE_UNAVAILABLE` if trying
 * again later may help. A write that has failed may still have taken effect.
 */
export interface ObjectStore {
  /** The path or URL of an object, or without a name that of the store, for messages. */
  locationOf(name?: string): string;
  /** Returns the object, or at most its first `bytesMax` bytes. Returns undefined if it does not exist. */
  get(name: string, bytesMax?: number): Promise<Uint8Array | undefined>;
  /** Reads an object of any size in bounded memory. Throws if it does not exist, and never mixes two versions. */
  read(name: string): AsyncIterable<Uint8Array>;
  /** Creates or replaces an object of any size in bounded memory. If `content` throws, nothing changes. */
  put(name: string, content: Uint8Array | AsyncIterable<Uint8Array>): Promise<void>;
  /** Creates an object. Returns false, and changes nothing, if it exists with other content. */
  create(name: string, content: Uint8Array): Promise<boolean>;
  /** Throws if `create` would be refused. It changes no object that a listing shows. */
  checkWrites(): Promise<void>;
  /** Lists the objects directly in a folder ("" or a name that ends in `/`) in ascending order, after the name `after`. */
  list(folder: string, after?: string): AsyncIterable<ObjectInfo>;
  /**
   * Returns the full names of the folders directly in a folder, each ending in `/`, in ascending order. Some stores still
   * list a folder whose objects have been removed.
   */
  folders(folder: string): Promise<string[]>;
  /** Removes objects, in any order. Those that do not exist are ignored. */
  remove(names: readonly string[]): Promise<void>;
  /** Makes the calls in flight fail soon. */
  close(): void;
}
