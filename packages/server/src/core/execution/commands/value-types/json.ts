import { allOf } from "../../../json/index.ts";
import { chunksOf, isChunkedBlob } from "../../../storage/btree/index.ts";
import { chargeOrAbort } from "../families/collections/budget.ts";
import { StoredDocument } from "../families/json/stored-document.ts";
import { blobLength } from "../machinery/runtime/blob.ts";
import { blobPagesBytes, MODULE_TYPE } from "./blob.ts";
import { DUMP_WORK_PER_BYTE, ROW_OVERHEAD_BYTES, type StoredType } from "./stored-type.ts";
import { bytesBuilder } from "./string.ts";

export const jsonType: StoredType = {
  ...MODULE_TYPE,
  name: "ReJSON-RL",
  pagesBytes(value) {
    const { row } = value;
    if (!isChunkedBlob(row.payload)) return blobPagesBytes(value);
    return blobLength(row) + chunksOf(row.payload).length * ROW_OVERHEAD_BYTES;
  },
  dump({ context, slot, key, row }) {
    chargeOrAbort(context, blobLength(row) * DUMP_WORK_PER_BYTE);
    const text = new StoredDocument(context, slot, key, row).open();
    return { type: "json", length: text.length, pieces: [text.read(allOf(text))] };
  },
  restore: (into) =>
    bytesBuilder(into, (bytes, expiresAtMs) =>
      new StoredDocument(into.context, into.slot, into.key, null).put(bytes, expiresAtMs),
    ),
};
