import { hash } from "node:crypto";
import { JSON_BYTES_MAX } from "../../../core/json/index.ts";
import { storableJson, textPieces } from "../../../core/rdb/index.ts";
import { UNSPOOLED_BYTES_MAX } from "../limits.ts";
import { collected, readAtomically } from "../reading/read-whole.ts";
import { ChunkedValue, filled, firstPart, type Item } from "../values/value.ts";
import { checkBlob, inlineValueOf, orUnreadable } from "./blob.ts";
import { withSortedKeys } from "./sorted-keys.ts";
import type { ModuleTraits, TransferType } from "./transfer-type.ts";

const canonical = (text: Uint8Array): Uint8Array => storableJson(text, () => {});

/** Servers differ in how they print numbers and escapes. */
const canonicalItems = (text: Uint8Array): Item[] => textPieces(canonical(text)).map((piece) => [piece]);

/** One byte beyond the limit is enough for the parser to refuse a text. */
function wholeText(value: ChunkedValue): Uint8Array {
  const text = Buffer.allocUnsafe(Math.min(value.bytes, JSON_BYTES_MAX + 1));
  let at = 0;
  for (const piece of value.map(firstPart)) {
    const part = piece.subarray(0, text.length - at);
    text.set(part, at);
    at += part.length;
  }
  return text;
}

const traits: ModuleTraits = {
  probe: (key) => ["JSON.TYPE", key],
  wholeBytesMax: Number.POSITIVE_INFINITY,
  validated(value) {
    const text = wholeText(value);
    value.dispose();
    return new ChunkedValue("json", canonicalItems(text));
  },
};

export const jsonType: TransferType = {
  lineForm: "bytes",
  module: traits,
  estimateBytes: async (_store, _key, usage) => usage ?? UNSPOOLED_BYTES_MAX,
  async readWhole(source, key) {
    const found = await readAtomically(source, key, [["JSON.GET", key]]);
    if ("status" in found) return found;
    const items = orUnreadable(() => canonicalItems(found.replies[0] as Uint8Array));
    return collected("json", items, found.expiresAtMs);
  },
  // No command returns a part of the text.
  async readItems(reader, add) {
    const text = await reader.call(["JSON.GET", reader.key]);
    if (text instanceof Uint8Array) orUnreadable(() => canonicalItems(text)).forEach(add);
    return text instanceof Uint8Array;
  },
  fromRow: ({ payload }) => inlineValueOf("json", payload),
  fromPages: (walk) =>
    filled("json", async (value) => {
      // The last piece so far may end within a character.
      let last: Uint8Array[] = [];
      for await (const bytes of walk.stringPieces()) {
        const pieces = textPieces(Buffer.concat([...last, bytes]));
        last = pieces.splice(-1);
        for (const piece of pieces) value.add([piece]);
      }
      value.add(last);
    }),
  check: (value) =>
    checkBlob(value, JSON_BYTES_MAX + 1, (text) => {
      if (Buffer.compare(canonical(text), text) !== 0) value.reject("its JSON text is not in the canonical form");
    }),
  toSource: (value) => ({ type: "json", length: value.bytes, pieces: value.map(firstPart) }),
  whyUnstorable: (_value, target, key) => target.whyUnavailable("target", key, traits.probe(key)),
  commands: (value) => [["json.set", ".", wholeText(value)]],
  // After the same commands, two servers may have an object's keys in different orders.
  digest: (value) => `json ${hash("sha256", withSortedKeys(wholeText(value)))}`,
};
