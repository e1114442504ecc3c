import { latin1Bytes, type Slot } from "../../../../base/index.ts";
import { abortCommand, idOf, nextExpiryOf } from "../../../../storage/btree/index.ts";
import { type Row, RowKind } from "../../../../storage/store/index.ts";
import { array, bulk } from "../../machinery/replies/replies.ts";
import { type CommandContext, NIL, type Reply } from "../../types.ts";
import { storedTypeOf } from "../../value-types/table.ts";
import { chargeOrAbort } from "../collections/budget.ts";
import { Collection } from "../collections/collection.ts";
import { Hash } from "../hashes/hash-slow-path.ts";
import { scoreOfKey } from "../sorted-sets/score.ts";
import { DECLINED, WORK_PER_BYTE } from "./restore-many.ts";
import * as small from "./small-value.ts";

const writer = new small.Writer();

export function dumpMany(context: CommandContext, slot: Slot, keys: readonly Uint8Array[]): Reply {
  const replies = keys.map((key) => {
    // The metadata comes first, so that no large value is loaded.
    const metadata = context.metadata(slot, key);
    if (metadata && small.HEADER_BYTES + metadata.payload.length > small.BYTES_MAX) return DECLINED;
    const row = metadata && context.get(slot, key);
    return row === null ? NIL : row && dump(context, slot, key, row);
  });
  return replies.every((reply) => reply !== undefined) ? array(replies) : abortCommand();
}

function dump(context: CommandContext, slot: Slot, key: Uint8Array, row: Row): Reply {
  const { kind, payload, expiresAtMs } = row;
  chargeOrAbort(context, payload.length * (kind === RowKind.string ? 1 : WORK_PER_BYTE));
  if (kind === RowKind.string) return bulk(small.ofString(payload, expiresAtMs));
  const type = storedTypeOf(kind).name;
  if (type !== "hash" && type !== "list" && type !== "set" && type !== "zset") return DECLINED;
  if (idOf(payload) !== 0 || nextExpiryOf(payload) !== 0) return DECLINED;
  writer.begin(type, expiresAtMs);
  if (type === "hash") {
    const hash = new Hash(context, slot, key, row);
    hash.eachField(() => {
      writer.add(hash.tree.name);
      writer.add(hash.fieldValue);
    });
    return bulk(writer.end());
  }
  const { tree } = new Collection(context, slot, key, small.COLLECTIONS[type], row);
  for (let exists = tree.seekAt(0); exists; exists = tree.next()) {
    writer.add(type === "list" ? tree.value : tree.name);
    if (type === "zset") writer.add(latin1Bytes(String(scoreOfKey(tree.key)).replace("Infinity", "inf")));
  }
  return bulk(writer.end());
}
