import type { RowHead, RowKind } from "./types.ts";

type Payload = RowHead["payload"];

/**
 * Rows are class instances to keep one V8 shape. An object literal changes its shape with the first expiry or version
 * beyond 31 bits, and optimized code then keeps creating the deprecated shape.
 */
class MadeRow<Bytes extends Payload> implements RowHead {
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

/** Creates a `Row`, or a `RowHead` if `payload` has only a length. */
export const newRow = <Bytes extends Payload>(
  kind: RowKind,
  expiresAtMs: number,
  version: number,
  payload: Bytes,
): RowHead & { readonly payload: Bytes } => new MadeRow(kind, expiresAtMs, version, payload);
