import type { RowHead, RowKind } from "./types.ts";

type Payload = RowHead["payload"];

/** A class, because literals get another shape with the first end or version beyond 31 bits, and compiled code goes on making the old one. */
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

/** A `Row`; or a `RowHead`, if only the length of its payload is given. */
export const newRow = <Bytes extends Payload>(
  kind: RowKind,
  expiresAtMs: number,
  version: number,
  payload: Bytes,
): RowHead & { readonly payload: Bytes } => new MadeRow(kind, expiresAtMs, version, payload);
