import type { ValueSource } from "../../../rdb/index.ts";
import { isInlineBlob } from "../../../storage/btree/index.ts";
import { type BlobKind, blobLength, putBlob, readBlob } from "../blob.ts";
import { chargeOrAbort } from "../collections/budget.ts";
import { DUMP_WORK_PER_BYTE, type StoredType } from "./stored-type.ts";
import { bytesBuilder, stringPagesBytes } from "./string.ts";

/** Declares a type whose value is one byte array. Its RDB decoder must deliver that array, validated, in pieces. */
export const blobType = (kind: BlobKind, name: string, toSource: (bytes: Uint8Array) => ValueSource): StoredType => ({
  name,
  // Redis reports this for every type of a module.
  encoding: () => "raw",
  pagesBytes: (value) => (isInlineBlob(value.row.payload) ? 0 : stringPagesBytes(value)),
  copy: "pages",
  dump({ context, slot, key, row }) {
    chargeOrAbort(context, blobLength(row) * DUMP_WORK_PER_BYTE);
    return toSource(readBlob(context, slot, key, row));
  },
  restore: (into) =>
    bytesBuilder(into, (bytes, expiresAtMs) =>
      putBlob(into.context, into.slot, into.key, kind, null, bytes, expiresAtMs),
    ),
});
