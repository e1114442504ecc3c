import { decodeTrailer } from "../../../bloom/index.ts";
import { isInlineBlob } from "../../../storage/btree/index.ts";
import { RowKind } from "../../../storage/store/index.ts";
import { chargeOrAbort } from "../families/collections/budget.ts";
import { blobLength, putBlob, readBlob } from "../machinery/runtime/blob.ts";
import { DUMP_WORK_PER_BYTE, type StoredType, type StoredValue } from "./stored-type.ts";
import { bytesBuilder, stringPagesBytes } from "./string.ts";

export const MODULE_TYPE: Pick<StoredType, "encoding" | "copy"> = {
  // Redis reports this for every type of a module.
  encoding: () => "raw",
  copy: "pages",
};

export const blobPagesBytes = (value: StoredValue): number =>
  isInlineBlob(value.row.payload) ? 0 : stringPagesBytes(value);

export const bloomType: StoredType = {
  ...MODULE_TYPE,
  name: "MBbloom--",
  pagesBytes: blobPagesBytes,
  dump({ context, slot, key, row }) {
    chargeOrAbort(context, blobLength(row) * DUMP_WORK_PER_BYTE);
    const bytes = readBlob(context, slot, key, row);
    return { type: "bloom", filter: decodeTrailer(bytes), pieces: [bytes] };
  },
  restore: (into) =>
    bytesBuilder(into, (bytes, expiresAtMs) =>
      putBlob(into.context, into.slot, into.key, RowKind.bloom, null, bytes, expiresAtMs),
    ),
};
