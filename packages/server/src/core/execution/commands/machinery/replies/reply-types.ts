/** A reply, independent of the protocol. RESP2, RESP3 and gRPC each have their own encoding of it. */
export type Reply =
  | { readonly type: "simple"; readonly text: string }
  | { readonly type: "bulk"; readonly bytes: Uint8Array }
  /** A null: `$-1` in RESP2, `_` in RESP3. */
  | { readonly type: "nil" }
  /** A null where an array is expected: `*-1` in RESP2, `_` in RESP3. */
  | { readonly type: "nilArray" }
  /** `value` is a bigint only if a number would lose precision. Counters have 64 bits. */
  | { readonly type: "integer"; readonly value: number | bigint }
  /** `kind` is the first word that clients parse (ERR, MOVED, CLUSTERDOWN, INDETERMINATE, ...). */
  | { readonly type: "error"; readonly kind: string; readonly text: string }
  | { readonly type: "array"; readonly items: readonly Reply[] }
  /** A map in RESP3, and a flat array of keys and values in RESP2. */
  | { readonly type: "map"; readonly entries: readonly (readonly [Reply, Reply])[] }
  /** An array of pairs in RESP3, and a flat array in RESP2. */
  | { readonly type: "pairs"; readonly entries: readonly (readonly [Reply, Reply])[] }
  /** A map in RESP3, and an array of pairs in RESP2. */
  | { readonly type: "mapOrPairs"; readonly entries: readonly (readonly [Reply, Reply])[] }
  | { readonly type: "set"; readonly items: readonly Reply[] }
  /** A reply that has unrelated forms in the two versions of RESP. A shard does not know its client's version. */
  | { readonly type: "byProtocol"; readonly items: readonly [resp2: Reply, resp3: Reply] }
  /** With `decimals`, the text is rounded to that many and has no exponent. Trailing zeros are left out. */
  | { readonly type: "double"; readonly value: number; readonly decimals?: number }
  | { readonly type: "boolean"; readonly value: boolean }
  /** `format` has three letters, such as `txt`. */
  | { readonly type: "verbatim"; readonly format: string; readonly text: string }
  /** An integer beyond 64 bits, which only scripts return. RESP2 encodes it as a bulk string. */
  | { readonly type: "bigNumber"; readonly text: string }
  /** An out-of-band message in RESP3, and an array in RESP2. Shards never return this type. */
  | { readonly type: "push"; readonly items: readonly Reply[] }
  /** Several replies to one command, such as one for each channel of SUBSCRIBE. Shards never return this type. */
  | { readonly type: "consecutiveReplies"; readonly replies: readonly Reply[] };

export const OK: Reply = { type: "simple", text: "OK" };
export const NIL: Reply = { type: "nil" };
export const NIL_ARRAY: Reply = { type: "nilArray" };
export const ZERO: Reply = { type: "integer", value: 0 };
export const ONE: Reply = { type: "integer", value: 1 };
