import type { ValueType } from "../../../core/rdb/index.ts";
import type { Element } from "../../../core/storage/btree/index.ts";
import { inlineElementsOf } from "../cluster-snapshot/value-walk.ts";
import { READ_MEMBERS_MAX, STEP_MEMBERS_MAX } from "../limits.ts";
import { AttemptAborted, type IncrementalReader } from "../reading/incremental-reader.ts";
import { collected, readAtomically } from "../reading/read-whole.ts";
import type { Attempt, Source } from "../reading/source.ts";
import { bulksOf, type Command, requireInteger, textOf, type Word } from "../store/replies.ts";
import { type Chunk, ChunkedValue, filled, type Item, itemsOf } from "../values/value.ts";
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

/** Decodes a type that has one item for each element of its first tree. */
export const storedElements = (
  type: ValueType,
  order: "ordered" | "unordered",
  itemOf: (element: Element) => Item,
): Pick<TransferType, "fromRow" | "fromPages" | "check"> => ({
  fromRow({ payload }) {
    const elements = inlineElementsOf(payload);
    return elements && new ChunkedValue(type, elements.map(itemOf));
  },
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
