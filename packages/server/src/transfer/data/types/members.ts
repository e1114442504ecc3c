import type { smallValue } from "../../../core/execution/commands/index.ts";
import type { ValueType } from "../../../core/rdb/index.ts";
import { type Element, type InlineElement, inlineElementsOf, rootsOf } from "../../../core/storage/btree/index.ts";
import { READ_MEMBERS_MAX, STEP_MEMBERS_MAX } from "../limits.ts";
import { AttemptAborted, type IncrementalReader } from "../reading/incremental-reader.ts";
import { collected, readAtomically } from "../reading/read-whole.ts";
import type { Attempt, Source } from "../reading/source.ts";
import { bulksOf, type Command, requireInteger, textOf, type Word } from "../store/replies.ts";
import { Packer } from "../values/packer.ts";
import { type Chunk, type ChunkedValue, filled, type Item, itemsOf } from "../values/value.ts";
import type { TransferType } from "./transfer-type.ts";

/* What hashes, lists, sets and sorted sets have in common. `size` is the number of parts that an item has in a reply. */

/** Reads all members with one command. */
export async function readAll(
  source: Source,
  key: Uint8Array,
  type: ValueType,
  size: 1 | 2,
  command: Command,
): Promise<Attempt> {
  const found = await readAtomically(source, key, [command]);
  return "status" in found ? found : collected(type, itemsOf(size, bulksOf(found.replies[0])), found.expiresAtMs);
}

/** Reads the members by their positions. */
export const byRange =
  (size: 1 | 2, lengthCommand: string, command: string, ...options: string[]): TransferType["readItems"] =>
  async (reader, add) => {
    const { key } = reader;
    const length = requireInteger(await reader.call([lengthCommand, key]));
    for (let at = 0; at < length; ) {
      const reply = await reader.nextMembers((count) => [command, key, String(at), String(at + count - 1), ...options]);
      if (reply.length === 0) return false;
      const items = itemsOf(size, bulksOf(reply));
      items.forEach(add);
      at += items.length;
    }
    return true;
  };

/** Reads the members with a cursor. Returns false if some came twice. */
export async function scanMembers(
  reader: IncrementalReader,
  size: 1 | 2,
  [lengthCommand, command]: readonly [string, string],
  take: (items: Item[]) => Promise<void> | void,
): Promise<boolean> {
  const { key } = reader;
  const length = requireInteger(await reader.call([lengthCommand, key]));
  let cursor = "0";
  let members = 0;
  do {
    const reply = await reader.nextMembers((count) => [command, key, cursor, "COUNT", String(count)]);
    cursor = textOf(reply[0]);
    const items = itemsOf(size, bulksOf(reply[1]));
    members += items.length;
    if (members > 2 * length + READ_MEMBERS_MAX) throw new AttemptAborted("changed");
    await take(items);
  } while (cursor !== "0");
  // Redis may return a member twice. There may be fewer, because HLEN counts expired fields until they are removed.
  return members <= length;
}

const packer = new Packer();

/** Decodes a collection whose first tree is in its head row. Returns undefined for any other. */
export function inlineCollection(
  type: smallValue.CollectionName,
  head: Uint8Array,
  pack: (packer: Packer, leaf: Uint8Array, elements: InlineElement[]) => void,
): ChunkedValue | undefined {
  const leaf = rootsOf(head)[0]?.leaf;
  const elements = leaf && inlineElementsOf(leaf);
  if (leaf === undefined || elements === undefined) return undefined;
  packer.begin(type);
  pack(packer, leaf, elements);
  return packer.end();
}

/** Decodes a type that has one item for each element of its first tree. `pack` adds the item that `itemOf` returns. */
export const storedElements = (
  type: smallValue.CollectionName,
  order: "ordered" | "unordered",
  itemOf: (element: Element) => Item,
  pack: (packer: Packer, leaf: Uint8Array, element: InlineElement) => void,
): Pick<TransferType, "fromRow" | "fromPages" | "check"> => ({
  fromRow: ({ payload }) =>
    inlineCollection(type, payload, (into, leaf, elements) => {
      for (const element of elements) pack(into, leaf, element);
    }),
  fromPages: (walk) =>
    filled(type, async (value) => {
      for await (const elements of walk.elements(0, order === "ordered"))
        for (const element of elements) value.add(itemOf(element));
    }),
  check: (value) => value.trees(),
});

/** Splits the items into batches for one command each. */
export function* batchesOf(value: ChunkedValue): Generator<Chunk> {
  for (const chunk of value.chunks())
    for (let from = 0; from < chunk.length; from += STEP_MEMBERS_MAX) yield chunk.slice(from, from + STEP_MEMBERS_MAX);
}

/** `parts` has the indexes of an item's parts in the order in which the command takes them. */
export function addCommand(name: string, parts: readonly number[], items: Chunk): Command {
  const words: Word[] = [name];
  for (const item of items) for (const part of parts) words.push(item[part] as Uint8Array);
  return words;
}

export function* addCommands(name: string, parts: readonly number[], value: ChunkedValue): Generator<Command> {
  for (const items of batchesOf(value)) yield addCommand(name, parts, items);
}
