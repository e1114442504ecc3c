import { EXPIRES_AT_MS_MAX, rulesAt } from "../../../base/index.ts";
import type { HashField, ValueSource } from "../../../rdb/index.ts";
import { nextExpiryOf } from "../../../storage/btree/index.ts";
import { chargeOrAbort } from "../families/collections/budget.ts";
import type { Collection } from "../families/collections/collection.ts";
import { hashIn } from "../families/collections/rehash.ts";
import { HASH } from "../families/collections/types.ts";
import { shortHeaderBytesOf } from "../families/hashes/hash-field.ts";
import { ORDERED_FIELDS_MAX } from "../families/hashes/hash-order.ts";
import { Hash } from "../families/hashes/hash-slow-path.ts";
import { ELEMENT_WORK_BYTES } from "../machinery/limits/restore-limits.ts";
import { badFormat, type Restoration } from "./restoration.ts";
import type { StoredType, StoredValue, ValueBuilder } from "./stored-type.ts";
import { isShort, openForDump, rehashing, treesBytes } from "./trees.ts";

const open = ({ context, slot, key, row }: StoredValue): Hash => new Hash(context, slot, key, row);

export const hashType: StoredType = {
  name: "hash",
  encoding(value) {
    // A hash with field TTLs is always reported as a hash table.
    if (nextExpiryOf(value.row.payload) !== 0) return "hashtable";
    const { tree, mayHaveOrdinals } = open(value);
    const headerBytes = (): number => shortHeaderBytesOf(tree.valuePrefix[0], mayHaveOrdinals);
    return isShort(tree, ORDERED_FIELDS_MAX, headerBytes) ? "listpack" : "hashtable";
  },
  pagesBytes: treesBytes,
  copy: rehashing(HASH, copyFields),
  dump: (value) => hashSource(openForDump(value, open)),
  restore: hashBuilder,
};

/** Expired fields are copied too. The TTL tree does not depend on the seeds. */
function copyFields(source: Collection, target: Collection): void {
  const { context, tree } = source;
  for (let exists = tree.seekAt(0); exists; exists = tree.next()) {
    const hash = hashIn(context, target.slot, tree.name);
    target.tree.seek(hash, tree.name);
    target.tree.insert(hash, tree.name, tree.value);
  }
  const [expiries, copied] = [source.buffered.tree(1), target.buffered.tree(1)];
  for (let exists = expiries.seekAt(0); exists; exists = expiries.next()) {
    copied.seek(expiries.key, expiries.name);
    copied.insert(expiries.key, expiries.name, expiries.value);
  }
  target.buffered.nextExpiryMs = source.buffered.nextExpiryMs;
  target.buffered.typeData = source.buffered.typeData;
}

function hashSource(hash: Hash): ValueSource | undefined {
  const { tree } = hash;
  let [count, earliestMs] = [0, Number.POSITIVE_INFINITY];
  for (let exists = tree.seekAt(0); exists; exists = tree.next()) {
    if (!hash.isLive) continue;
    count += 1;
    if (hash.expiresAtMs !== 0) earliestMs = Math.min(earliestMs, hash.expiresAtMs);
  }
  if (count === 0) return undefined;
  return {
    type: "hash",
    count,
    earliestExpiryMs: Number.isFinite(earliestMs) ? earliestMs : 0,
    fields: fieldsOf(hash),
  };
}

function* fieldsOf(hash: Hash): Generator<HashField> {
  const { tree } = hash;
  const read = (): HashField => ({ name: tree.name, value: hash.fieldValue, expiresAtMs: hash.expiresAtMs });
  if (hash.isOrdered) {
    const fields: HashField[] = [];
    hash.eachField(() => {
      if (hash.isLive) fields.push(read());
    });
    yield* fields;
  } else for (let exists = tree.seekAt(0); exists; exists = tree.next()) if (hash.isLive) yield read();
}

function hashBuilder(into: Restoration): ValueBuilder {
  const { context } = into;
  const hash = new Hash(context, into.slot, into.key, null);
  // Expired fields are removed at the end, so that duplicates among them are found.
  const expired: Uint8Array[] = [];
  return {
    field(name, value, expiresAtMs) {
      into.count(1, name.length + value.length);
      const isExpired = into.isExpired(expiresAtMs);
      const storedMs = rulesAt(context.level).clampsExpiryTimes
        ? Math.min(expiresAtMs, EXPIRES_AT_MS_MAX)
        : expiresAtMs;
      if (!hash.set(name, value, isExpired ? 0 : storedMs)) badFormat("a hash has a field twice");
      if (isExpired) expired.push(name);
    },
    end: () => into.rejectIfEmpty(),
    *remainingSteps() {
      for (const name of expired) {
        chargeOrAbort(context, ELEMENT_WORK_BYTES);
        if (hash.seek(name)) hash.remove(name);
        if (into.endsStep()) yield;
      }
    },
    save: (expiresAtMs) => into.save(hash, expiresAtMs),
  };
}
