import { compareBytes, concatBytes, EMPTY_BYTES, mark, type Slot } from "../../../base/index.ts";
import {
  bytesOfId,
  decodeValue,
  InvalidRdb,
  type Payload,
  payloadTypeOf,
  type StreamEntry,
  type StreamGroup,
  type StreamState,
  type ValueType,
  type ValueVisitor,
} from "../../../rdb/index.ts";
import { ElementBatch, missPage } from "../../../storage/btree/index.ts";
import { Collection, checkElementSize, ReplyError } from "../collections/collection.ts";
import { Hash } from "../collections/hash-value.ts";
import { SCORE_KEY_BYTES, scoreKey } from "../collections/score.ts";
import { HASH_BYTES, inOrderOfScores, SortedSet } from "../collections/sorted-set.ts";
import { LIST, SET, SORTED_SET } from "../collections/types.ts";
import { err } from "../errors.ts";
import { encodeFields } from "../streams/entry.ts";
import { type Consumer, Group } from "../streams/groups.ts";
import { STREAM, Stream } from "../streams/stream.ts";
import { putString } from "../string-row.ts";
import type { CommandContext } from "../types.ts";
import { ELEMENT_WORK_BYTES, RESTORED_BYTES_MAX, RESTORED_ELEMENTS_MAX } from "./limits.ts";

const TOO_LARGE = err(
  `the value has more than ${RESTORED_ELEMENTS_MAX} elements or ${RESTORED_BYTES_MAX} bytes; transfer it with \`sherd copy\``,
);

function badFormat(what: string): never {
  throw new ReplyError(err(`Bad data format: ${what}`));
}

/**
 * Overwrites a key with the value in a payload, or deletes it if that value has expired. The caller must have looked
 * the key up. Throws `PageMissing` or `ReplyError`, and has then changed nothing.
 */
export function restoreValue(
  context: CommandContext,
  slot: Slot,
  key: Uint8Array,
  payload: Payload,
  expiresAtMs: number,
): void {
  try {
    const builder = new ValueBuilder(context, slot, key, payloadTypeOf(payload));
    decodeValue(payload, builder, (bytes) => builder.expand(bytes));
    builder.save(expiresAtMs);
  } catch (error) {
    if (error instanceof InvalidRdb) badFormat(error.message);
    throw error;
  }
}

const COLLECTION_TYPES = { list: LIST, set: SET, zset: SORTED_SET, stream: STREAM } as const;

/** Builds a new value in memory, and charges the command for it as it grows. */
class ValueBuilder implements ValueVisitor {
  readonly #context: CommandContext;
  readonly #slot: Slot;
  readonly #key: Uint8Array;
  readonly #type: ValueType;
  readonly #pieces: Uint8Array[] = [];
  /** A string has no use for it. */
  readonly #value: Collection;
  readonly #stream: Stream | undefined;
  /** The members of a set or a sorted set by their hashes, which are sorted and stored together. */
  readonly #members: ElementBatch;
  /** Hash fields that have expired. They are removed at the end, so that duplicates among them are found. */
  readonly #expired: Uint8Array[] = [];
  #elements = 0;
  #bytes = 0;
  #expandedBytes = 0;

  constructor(context: CommandContext, slot: Slot, key: Uint8Array, type: ValueType) {
    this.#context = context;
    this.#slot = slot;
    this.#key = key;
    this.#type = type;
    this.#value =
      type === "hash" || type === "string"
        ? new Hash(context, slot, key, null)
        : new Collection(context, slot, key, COLLECTION_TYPES[type], null);
    this.#stream = type === "stream" ? new Stream(this.#value) : undefined;
    this.#members = new ElementBatch(HASH_BYTES, 8, type === "zset" ? SCORE_KEY_BYTES : 0);
  }

  /** Accounts for a string that is about to be decompressed. */
  expand(bytes: number): void {
    this.#expandedBytes += bytes;
    if (this.#expandedBytes > RESTORED_BYTES_MAX) throw new ReplyError(TOO_LARGE);
    if (!this.#context.charge(bytes)) missPage();
  }

  #count(elements: number, bytes: number): void {
    this.#elements += elements;
    this.#bytes += bytes;
    if (this.#elements > RESTORED_ELEMENTS_MAX || this.#bytes > RESTORED_BYTES_MAX) throw new ReplyError(TOO_LARGE);
    if (!this.#context.charge(elements * ELEMENT_WORK_BYTES + bytes)) missPage();
  }

  piece(bytes: Uint8Array): void {
    this.#count(0, bytes.length);
    this.#pieces.push(bytes);
  }

  member(bytes: Uint8Array): void {
    if (this.#type === "set") return this.#addMember(bytes, undefined);
    this.#count(1, bytes.length);
    checkElementSize(this.#context.level, bytes, EMPTY_BYTES);
    const { tree } = this.#value;
    tree.seekAt(tree.count);
    tree.insert(EMPTY_BYTES, EMPTY_BYTES, bytes);
  }

  scored(member: Uint8Array, score: number): void {
    this.#addMember(member, scoreKey(score));
  }

  #addMember(member: Uint8Array, score: Uint8Array | undefined): void {
    this.#count(1, member.length);
    checkElementSize(this.#context.level, member, score ?? EMPTY_BYTES);
    this.#members.add(this.#value.hash(member), member, score);
  }

  field(name: Uint8Array, value: Uint8Array, expiresAtMs: number): void {
    this.#count(1, name.length + value.length);
    const isExpired = expiresAtMs !== 0 && expiresAtMs <= this.#context.nowMs;
    if (!(this.#value as Hash).set(name, value, isExpired ? 0 : expiresAtMs)) badFormat("a hash has a field twice");
    if (isExpired) this.#expired.push(name);
  }

  entry({ id, fields }: StreamEntry): void {
    this.#count(
      Math.ceil(fields.length / 16),
      fields.reduce((sum, { length }) => sum + length + 1, 0),
    );
    this.#stream?.append(bytesOfId(id), encodeFields(fields));
  }

  streamState({ lastId, maxDeletedId, entriesAdded, groups }: StreamState): void {
    const stream = this.#stream as Stream;
    stream.lastId = bytesOfId(lastId);
    stream.maxDeletedId = bytesOfId(maxDeletedId);
    stream.added = entriesAdded;
    for (const group of groups) this.#addGroup(stream, group);
    stream.prepare();
  }

  #addGroup(stream: Stream, { name, lastId, entriesRead, consumers, pending }: StreamGroup): void {
    this.#count(1 + 2 * (consumers.length + pending.length), name.length);
    const group = Group.create(stream, name, bytesOfId(lastId), entriesRead);
    const owners = consumers.map((consumer) => {
      this.#count(0, 2 * consumer.name.length);
      const created = group.createConsumer(stream, consumer.name, consumer.seenMs);
      group.saveConsumer({ ...created, activeMs: consumer.activeMs });
      return created;
    });
    for (const { id, consumer, deliveredMs, deliveries } of pending) {
      const { number } = owners[consumer] as Consumer;
      group.setPending(bytesOfId(id), { consumer: number, deliveredMs, deliveries }, undefined);
    }
  }

  /** This is the command's only effect. */
  save(expiresAtMs: number): void {
    const [context, value] = [this.#context, this.#value];
    if (this.#type === "string")
      return putString(context, this.#slot, this.#key, concatBytes(this.#pieces), expiresAtMs);
    if (this.#elements === 0 && this.#type !== "stream") badFormat("the value is empty");
    if (this.#members.count > 0) this.#fillMembers();
    for (const name of this.#expired) if (value.seek(name)) (value as Hash).remove(name);
    const isEmpty = value.tree.count === 0 && this.#type !== "stream";
    if (isEmpty || (expiresAtMs !== 0 && expiresAtMs <= context.nowMs)) context.delete(this.#slot, this.#key);
    else value.save(expiresAtMs);
    if (!value.tree.isLeaf) mark("restore: value with pages");
  }

  #fillMembers(): void {
    const members = this.#members;
    const order = members.sorted();
    for (let at = 1; at < order.length; at += 1) {
      if (compareBytes(members.tailOf(order[at - 1] as number), members.tailOf(order[at] as number)) === 0)
        badFormat("a set has a member twice");
    }
    if (this.#type === "set") return this.#value.tree.fill(members, order);
    new SortedSet(this.#value).fillByScore(inOrderOfScores(members));
  }
}
