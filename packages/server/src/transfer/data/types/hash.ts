import { RespError, type RespValue } from "@sherd/client";
import { stored } from "../../../core/execution/commands/index.ts";
import { type Element, valuePrefixesOf } from "../../../core/storage/btree/index.ts";
import { collected, readAtomically } from "../reading/read-whole.ts";
import { type Attempt, fieldExpiryCommands, type Source, withExpiries } from "../reading/source.ts";
import { bulksOf, listOf, requireList, textOf } from "../store/replies.ts";
import { digestOfFacts } from "../values/digest.ts";
import {
  type ChunkedValue,
  fieldExpiryOf,
  filled,
  firstPart,
  isFieldExpired,
  itemsOf,
  withFieldExpiry,
} from "../values/value.ts";
import { addCommand, batchesOf, inlineCollection, readAll, scanMembers } from "./members.ts";
import { estimateByCount } from "./sizes.ts";
import type { LeafCheck, TransferType } from "./transfer-type.ts";

export const NO_FIELD_EXPIRY_REASON =
  "the target does not support hash fields with a TTL, which need Redis 7.4 or Valkey 9";

export const hashType: TransferType = {
  lineForm: "pairs",
  estimateBytes: estimateByCount("HLEN"),
  readWhole: readHash,
  readItems: (reader, add, source) =>
    scanMembers(reader, 2, ["HLEN", "HSCAN"], async (fields) => {
      if (!source.hasFieldExpiry) return fields.forEach(add);
      const replies = await Promise.all(fieldExpiryCommands(reader.key, fields).map((command) => reader.call(command)));
      withExpiries(fields, replies.flatMap(requireList)).forEach(add);
    }),
  fromRow: ({ payload }, timeMs) =>
    inlineCollection("hash", payload, (packer, leaf, elements) => {
      if (isOrdered(payload))
        elements.sort((one, other) => stored.ordinalAt(leaf, one.valueAt) - stored.ordinalAt(leaf, other.valueAt));
      const mayHaveOrdinals = stored.mayHaveOrdinals(payload);
      for (const { nameAt, valueAt, end } of elements) {
        const expiresAtMs = stored.expiryOfField(leaf, mayHaveOrdinals, valueAt);
        const start = valueAt + stored.headerBytesOf(leaf[valueAt], mayHaveOrdinals);
        if (expiresAtMs === 0) packer.addRanges(leaf, nameAt, valueAt, start, end);
        else if (expiresAtMs > timeMs)
          packer.field(leaf.subarray(nameAt, valueAt), leaf.subarray(start, end), expiresAtMs);
      }
    }),
  fromPages: (walk, timeMs) =>
    filled("hash", async (hash) => {
      const ordered: Element[] = [];
      for await (const elements of walk.elements(0, false)) {
        if (isOrdered(walk.head)) ordered.push(...elements);
        else addFields(hash, walk.head, elements, timeMs);
      }
      addFields(hash, walk.head, ordered.sort(byOrdinal), timeMs);
    }),
  check: (value) => value.trees(ordinalCheckOf(value.head)),
  toSource(hash) {
    let earliestExpiryMs = 0;
    for (const ms of hash.widestItem > 2 ? hash.map(fieldExpiryOf) : [])
      if (ms !== 0 && (earliestExpiryMs === 0 || ms < earliestExpiryMs)) earliestExpiryMs = ms;
    const fields = hash.map((item) => ({
      name: firstPart(item),
      value: item[1] as Uint8Array,
      expiresAtMs: fieldExpiryOf(item),
    }));
    return { type: "hash", count: hash.count, earliestExpiryMs, fields };
  },
  whyUnstorable: (value, target) =>
    value.widestItem > 2 && !target.hasFieldExpiry ? NO_FIELD_EXPIRY_REASON : undefined,
  *commands(value, { cutoffMs }) {
    for (const batch of batchesOf(value)) {
      const nowMs = cutoffMs();
      const items = batch.filter((item) => !isFieldExpired(item, nowMs));
      if (items.length > 0) yield addCommand("hset", [0, 1], items);
      for (const [field, , expiresAtMs] of items)
        if (expiresAtMs !== undefined) yield ["hpexpireat", expiresAtMs, "fields", "1", field as Uint8Array];
    }
  },
  digest: (value, nowMs) => digestOfFacts(value, (item) => (isFieldExpired(item, nowMs) ? [] : [item.map(textOf)])),
};

const isOrdered = (head: Uint8Array): boolean => stored.nextOrdinalOf(head) !== stored.NO_ORDINAL;

const byOrdinal = (one: Element, other: Element): number =>
  stored.ordinalAt(one.value, 0) - stored.ordinalAt(other.value, 0);

function addFields(hash: ChunkedValue, head: Uint8Array, elements: readonly Element[], timeMs: number): void {
  const mayHaveOrdinals = stored.mayHaveOrdinals(head);
  for (const { name, value } of elements) {
    const expiresAtMs = stored.expiryOfField(value, mayHaveOrdinals);
    if (expiresAtMs !== 0 && expiresAtMs <= timeMs) continue;
    hash.add(withFieldExpiry([name, value.subarray(stored.headerBytesOf(value[0], mayHaveOrdinals))], expiresAtMs));
  }
}

/** For a hash that keeps its insertion order, returns the check that each field has its own place in that order. */
function ordinalCheckOf(head: Uint8Array): LeafCheck | undefined {
  const next = stored.nextOrdinalOf(head);
  if (next === stored.NO_ORDINAL) return undefined;
  const seen = new Set<number>();
  return (leaf) => {
    for (const value of valuePrefixesOf(leaf)) {
      const ordinal = stored.ordinalAt(value, 0);
      if (ordinal === stored.NO_ORDINAL || ordinal >= next || seen.has(ordinal))
        return "the insertion order of its fields is inconsistent";
      seen.add(ordinal);
    }
    return undefined;
  };
}

/** HPEXPIRETIME needs the names of the fields, so they are read first. A hash of any encoding may have field TTLs. */
async function readHash(source: Source, key: Uint8Array): Promise<Attempt> {
  if (!source.hasFieldExpiry) return readAll(source, key, "hash", 2, ["HGETALL", key]);
  const first = await readAtomically(source, key, [["HKEYS", key]]);
  if ("status" in first) return first;
  const asked = itemsOf(1, bulksOf(first.replies[0]));
  const second = await readAtomically(source, key, [["HGETALL", key], ...fieldExpiryCommands(key, asked)]);
  if ("status" in second) return second;
  const fields = itemsOf(2, bulksOf(second.replies[0]));
  const answers = second.replies.slice(1).flatMap(listOf);
  const byName = new Map(asked.map(([name], at) => [textOf(name), answers[at]]));
  const expiries = fields.map(([name]) => byName.get(textOf(name)));
  if (expiries.includes(undefined)) return readGrowingHash(source, key);
  return collected("hash", withExpiries(fields, expiries as RespValue[]), second.expiresAtMs);
}

const READ_HASH_SCRIPT = `local all, expiries = redis.call('hgetall', KEYS[1]), {}
for from = 1, #all, 2000 do
  local names = {}
  for at = from, math.min(from + 1999, #all), 2 do names[#names + 1] = all[at] end
  expiries[#expiries + 1] = redis.call('hpexpiretime', KEYS[1], 'fields', #names, unpack(names))
end
return {all, expiries, redis.call('pexpiretime', KEYS[1])}`;

/** Only a script can read a hash that keeps gaining fields together with their expiry times. */
async function readGrowingHash(source: Source, key: Uint8Array): Promise<Attempt> {
  const reply = await source.store.call(key, ["EVAL_RO", READ_HASH_SCRIPT, "1", key]);
  // The user may lack the right to run scripts, or the hash may be too large for one. The next attempt may meet no
  // write.
  if (reply instanceof RespError) return { status: "changed" };
  const { replies, expiresAtMs } = source.parseKeyReplies(key, listOf(reply));
  const fields = withExpiries(itemsOf(2, bulksOf(replies[0])), listOf(replies[1]).flatMap(listOf));
  return collected("hash", fields, expiresAtMs);
}
