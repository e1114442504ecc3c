/** The type of a key's primary row. These numbers are stored on disk: never change or reuse one. */
export const RowKind = {
  string: 1,
  hash: 2,
  sortedSet: 3,
  list: 4,
  set: 5,
  stream: 6,
  pagedString: 7,
  page: 16,
} as const;
export type RowKind = (typeof RowKind)[keyof typeof RowKind];

/** The result of `Keyspace.expiryOf` for a key that does not exist. */
export const NO_ROW = -1;

/**
 * The sentinel expiry of a collection that has no TTL but owns B+tree pages. Such a row must be read before it is
 * overwritten or deleted, so that its pages can be freed. The sentinel enters the expiry index like any other expiry,
 * so the key index knows about it without reading the row.
 */
export const NEVER_MS: number = Number.MAX_SAFE_INTEGER;

/** The metadata of a row. It can be in memory even when the value is not. */
export interface RowMetadata {
  readonly kind: RowKind;
  /** The expiry in milliseconds of log time, or 0 if the key has no TTL. */
  readonly expiresAtMs: number;
  /** Identifies the command that last wrote the row. WATCH compares versions to detect a change. */
  readonly version: number;
  /** A head has only the length of the payload. A `Row` also has the bytes. */
  readonly payload: { readonly length: number };
}

/** The primary row of a key. A `Row` is immutable: to change a key, put a new row. */
export interface Row extends RowMetadata {
  /**
   * When a row is passed to `put`, the store copies the payload. A large payload that has its own buffer is not copied;
   * the store takes ownership of it.
   *
   * When a row comes from `get`, the payload is a view of the store's memory (see `isShared` there). Copy it to keep it
   * beyond the current event, because a view of a small value keeps a 256 KiB block alive.
   */
  readonly payload: Uint8Array;
}

type Payload = RowMetadata["payload"];

/**
 * Rows are class instances to keep one V8 shape. An object literal changes its shape with the first expiry or version
 * beyond 31 bits, and optimized code then keeps creating the deprecated shape.
 */
class MadeRow<Bytes extends Payload> implements RowMetadata {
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
): RowMetadata & { readonly payload: Bytes } => new MadeRow(kind, expiresAtMs, version, payload);
