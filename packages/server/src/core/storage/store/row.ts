/** The type of a row. These numbers are stored on disk: never change or reuse one. */
export const RowKind = {
  string: 1,
  hash: 2,
  sortedSet: 3,
  list: 4,
  set: 5,
  stream: 6,
  /** A large string, whose bytes are in pages. */
  pagedString: 7,
  json: 8,
  bloom: 9,
  /** A page: one part of a large collection or string. Every other kind is the row of a key. */
  page: 16,
} as const;
export type RowKind = (typeof RowKind)[keyof typeof RowKind];

/** The result of `Keyspace.expiryOf` for a key that does not exist. */
export const NO_ROW = -1;

/**
 * An expiry time that never comes. A key without a TTL is stored with it if its value has pages or field TTLs.
 *
 * SET and DEL do not read a key's old row from disk unless the key has an expiry. But the row of such a value must
 * always be read, to free its pages and to update the index of field expiries. Giving it an expiry achieves that
 * without a second flag in the key index.
 */
export const NEVER_MS: number = Number.MAX_SAFE_INTEGER;

/** The metadata of a row. It can be in memory even when the value is not. */
export interface RowMetadata {
  readonly kind: RowKind;
  /** The expiry time in Unix milliseconds, or 0 if the key has no TTL. */
  readonly expiresAtMs: number;
  /** Identifies the command that last wrote the row. WATCH compares versions to detect a change. */
  readonly version: number;
  /** The metadata has only the length of the value. A `Row` also has the bytes. */
  readonly payload: { readonly length: number };
}

/** The row of a key. A `Row` is immutable: to change a key, put a new row. */
export interface Row extends RowMetadata {
  /**
   * The value, in the encoding of its type.
   *
   * `put` normally copies the payload. It keeps a large payload without a copy if that fills its whole buffer, or most
   * of a buffer in which it is never overwritten (`canRetainWithoutCopy`). The caller must not change it afterwards.
   *
   * `get` returns a view of the store's memory (see `isShared` there). Copy the payload to keep it beyond the current
   * event, because a view of a small value keeps a 256 KiB block alive.
   */
  readonly payload: Uint8Array;
}

type Payload = RowMetadata["payload"];

/**
 * Rows are class instances so that they all have the same hidden class in V8. With object literals, the first expiry or
 * version beyond 31 bits would make V8 replace the hidden class, and code that is already optimized would keep creating
 * objects of the old one.
 */
class RowObject<Bytes extends Payload> implements RowMetadata {
  readonly kind: RowKind;
  readonly expiresAtMs: number;
  readonly version: number;
  readonly payload: Bytes;

  constructor(kind: RowKind, expiresAtMs: number, version: number, payload: Bytes) {
    this.kind = kind;
    this.expiresAtMs = expiresAtMs;
    this.version = version;
    this.payload = payload;
  }
}

/** Creates a `Row`, or a `RowMetadata` if `payload` has only a length. */
export const newRow = <Bytes extends Payload>(
  kind: RowKind,
  expiresAtMs: number,
  version: number,
  payload: Bytes,
): RowMetadata & { readonly payload: Bytes } => new RowObject(kind, expiresAtMs, version, payload);

/** Pages that are copied one by one, possibly over many events, and then written together at little cost. */
export interface StagedPages<Name> {
  /** Copies a page. This is not a write, and the memory counts as that of the command. */
  add(name: Name, page: Uint8Array): void;
  /** Has the effect of `putPage` for each page. Call it at most once. */
  commit(): void;
}
