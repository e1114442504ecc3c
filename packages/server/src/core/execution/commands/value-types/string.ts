import { concatBytes } from "../../../base/index.ts";
import { RowKind } from "../../../storage/store/index.ts";
import { chargeOrAbort } from "../families/collections/budget.ts";
import { putString } from "../families/strings/string-row.ts";
import { parseInt64 } from "../machinery/arguments/integer-text.ts";
import { orAbort } from "../machinery/runtime/abort.ts";
import { openPaged, readString } from "../machinery/runtime/string-pages.ts";
import type { Restoration } from "./restoration.ts";
import {
  DUMP_WORK_PER_BYTE,
  ROW_OVERHEAD_BYTES,
  type StoredType,
  type StoredValue,
  type ValueBuilder,
} from "./stored-type.ts";

/** Up to this length, Redis uses the `embstr` encoding. */
const EMBEDDED_BYTES_MAX = 44;

/** The memory of a value whose head row is that of a `PagedString`. */
export function stringPagesBytes({ context, slot, key, row }: StoredValue): number {
  const string = openPaged(context, slot, key, row);
  return orAbort(string.countPages()) * (string.pageBytes + ROW_OVERHEAD_BYTES);
}

/** Gathers the pieces of a payload, and passes them to `save` as one array. */
export function bytesBuilder(into: Restoration, save: (bytes: Uint8Array, expiresAtMs: number) => void): ValueBuilder {
  const pieces: Uint8Array[] = [];
  return {
    piece(bytes) {
      into.count(0, bytes.length);
      pieces.push(bytes);
    },
    save: (expiresAtMs) => save(concatBytes(pieces), expiresAtMs),
  };
}

export const stringType: StoredType = {
  name: "string",
  encoding({ row: { kind, payload } }) {
    if (kind === RowKind.pagedString) return "raw";
    if (parseInt64(payload) !== undefined) return "int";
    return payload.length <= EMBEDDED_BYTES_MAX ? "embstr" : "raw";
  },
  pagesBytes: (value) => (value.row.kind === RowKind.pagedString ? stringPagesBytes(value) : 0),
  copy: "pages",
  dump({ context, slot, key, row }) {
    const bytes = orAbort(readString(context, slot, key, row));
    chargeOrAbort(context, bytes.length * DUMP_WORK_PER_BYTE);
    return { type: "string", length: bytes.length, pieces: [bytes] };
  },
  restore: (into) =>
    bytesBuilder(into, (bytes, expiresAtMs) => putString(into.context, into.slot, into.key, bytes, expiresAtMs)),
};
