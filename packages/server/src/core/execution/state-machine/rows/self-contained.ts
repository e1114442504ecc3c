import { assert, type Slot, SMALL_VALUE_BYTES_MAX } from "../../../base/index.ts";
import { type Keyspace, type Row, RowKind } from "../../../storage/store/index.ts";

const isBlob = (kind: RowKind | undefined): boolean => kind === RowKind.json || kind === RowKind.bloom;

/**
 * Whether the metadata of a key, which must be in memory, shows that its value has no pages or field TTLs. Such a row
 * can be replaced or deleted without its payload. The head row of a blob in pages is short, so a long one is inline.
 */
export function isSelfContained(
  keyspace: Pick<Keyspace, "metadata">,
  slot: Slot,
  key: Uint8Array,
  kind: RowKind | undefined,
): boolean {
  if (!isBlob(kind)) return kind === RowKind.string;
  return (keyspace.metadata(slot, key)?.payload.length ?? 0) > SMALL_VALUE_BYTES_MAX;
}

/** Checks a row with pages or field TTLs before it is stored. If `isSelfContained` held for it, they would leak. */
export function assertNotSelfContained({ kind, payload }: Row): void {
  assert(!isBlob(kind) || payload.length <= SMALL_VALUE_BYTES_MAX, "the head row of a blob in pages is short");
}
