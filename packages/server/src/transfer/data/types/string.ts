import { STRING_BYTES_MAX } from "../../../core/base/index.ts";
import { RowKind } from "../../../core/storage/store/index.ts";
import { CHUNK_BYTES, UNSPLIT_STRING_BYTES_MAX } from "../limits.ts";
import { readAtomically } from "../reading/read-whole.ts";
import type { Attempt, Source } from "../reading/source.ts";
import { requireInteger } from "../store/replies.ts";
import { digestOfPieces } from "../values/digest.ts";
import { extentsOf } from "../values/holes.ts";
import { type ChunkedValue, filled, firstPart } from "../values/value.ts";
import { lengthOf } from "./sizes.ts";
import type { TransferType } from "./transfer-type.ts";

export const stringType: TransferType = {
  lineForm: "bytes",
  estimateBytes: (store, key) => lengthOf(store, key, "STRLEN"),
  readWhole: readString,
  async readItems(reader, add) {
    const { key } = reader;
    const length = requireInteger(await reader.call(["STRLEN", key]));
    for (let at = 0; at < length; at += CHUNK_BYTES) {
      add([(await reader.call(["GETRANGE", key, String(at), String(at + CHUNK_BYTES - 1)])) as Uint8Array]);
    }
    return true;
  },
  fromRow: ({ kind, payload }) => (kind === RowKind.string ? payload : undefined),
  async fromPages(walk) {
    const value = await filled("string", async (empty) => {
      for await (const piece of walk.stringPieces()) empty.add([piece]);
    });
    if (value.isSparse || value.bytes > UNSPLIT_STRING_BYTES_MAX) return value;
    const pieces = Array.from(value.items(), firstPart);
    value.dispose();
    return Buffer.concat(pieces);
  },
  check: (value) => value.stringPages(),
  toSource: (value) => ({ type: "string", length: value.bytes, pieces: value.map(firstPart) }),
  whyUnstorable: ({ bytes }, { store }) =>
    store.topology.kind === "sherd" && bytes > STRING_BYTES_MAX
      ? `the target stores strings of up to ${STRING_BYTES_MAX} bytes`
      : undefined,
  *commands(value) {
    if (value.holeBytes === 0) yield* value.map((piece) => ["append", ...piece]);
    else for (const range of rangesOf(value)) yield ["setrange", ...range];
  },
  digest: digestOfPieces,
};

/** The arguments of the SETRANGE commands that build a string with holes. The first one gives it its length. */
export function* rangesOf(value: ChunkedValue): Generator<readonly [offset: string, bytes: Uint8Array]> {
  yield [String(value.bytes - 1), Uint8Array.of(0)];
  for (const { offset, bytes } of extentsOf(value.map(firstPart))) if (bytes.length > 0) yield [String(offset), bytes];
}

async function readString(source: Source, key: Uint8Array): Promise<Attempt> {
  // One byte more than the limit shows that the string has grown beyond it.
  const found = await readAtomically(source, key, [["GETRANGE", key, "0", String(UNSPLIT_STRING_BYTES_MAX)]]);
  if ("status" in found) return found;
  const value = found.replies[0] as Uint8Array;
  if (value.length > UNSPLIT_STRING_BYTES_MAX) return { status: "too-large" };
  return { status: "read", value, expiresAtMs: found.expiresAtMs };
}
