import { JSON_BYTES_MAX } from "../../core/json/index.ts";
import { type Command, textOf, type Word } from "../data/index.ts";
import type { TargetCommand } from "./fenced-key.ts";
import { documentOfScript } from "./json-dialect.ts";

/*
 * sherd copies a whole JSON document for each edit. A few kilobytes of the source's log can therefore take longer than
 * a transaction may, and each retry would time out in the same way.
 */

/** A command's effect on a key that may hold a document. */
interface Change {
  readonly key: Word;
  /** The key whose value the new one is made from, if any. */
  readonly from?: Word;
  readonly addedBytes: number;
  readonly isEdit?: boolean;
}

const NO_CHANGES: readonly Change[] = [];
const bytesOf = (words: Command): number => words.reduce((sum, { length }) => sum + length, 0);

function jsonChange(isSet: boolean, [key = "", ...rest]: Command): Change {
  const replacesRoot = isSet && /^[$.]$/.test(textOf(rest[0]));
  return { key, addedBytes: bytesOf(rest), ...(replacesRoot ? {} : { from: key, isEdit: true }) };
}

function changesOf(command: Command): readonly Change[] {
  const [name, first = "", second = ""] = [textOf(command[0]).toLowerCase(), command[1], command[2]];
  if (name === "json.mset") {
    const length = (command.length - 1) / 3;
    return Array.from({ length }, (_, at) => jsonChange(true, command.slice(1 + 3 * at, 4 + 3 * at)));
  }
  if (name.startsWith("json.")) return [jsonChange(name === "json.set", command.slice(1))];
  const document = documentOfScript(command);
  if (document !== undefined) return [jsonChange(false, [document])];
  if (name === "restore") return [{ key: first, addedBytes: bytesOf(command) }];
  if (name === "move") return [{ key: first, from: first, addedBytes: 0 }];
  const isCopy = name === "copy" || name === "rename" || name === "renamenx";
  return isCopy ? [{ key: second, from: first, addedBytes: 0 }] : NO_CHANGES;
}

/**
 * Estimates the size of the documents that each command edits. `query` runs reads at the target. Keys of the same name
 * in several databases all count as the largest of them. If the target does not tell a size, for example because of
 * an ACL, the document counts as the largest possible.
 */
export async function editCostsOf(
  commands: readonly TargetCommand[],
  query: (reads: readonly TargetCommand[]) => Promise<readonly unknown[]>,
): Promise<number[]> {
  const changes = commands.map(({ command }) => changesOf(command));
  if (!changes.some((ofCommand) => ofCommand.some(({ isEdit }) => isEdit))) return commands.map(() => 0);
  const reads = new Map<string, TargetCommand>();
  for (const [at, { database }] of commands.entries()) {
    for (const { from } of changes[at] ?? NO_CHANGES)
      if (from !== undefined)
        reads.set(`${database} ${textOf(from)}`, { database, command: ["MEMORY", "USAGE", from] });
  }
  const sizes = new Map<string, number>();
  const sizeOf = (key: Word | undefined): number => (key === undefined ? 0 : (sizes.get(textOf(key)) ?? 0));
  const raise = (key: Word | undefined, bytes: number) => sizes.set(textOf(key), Math.max(sizeOf(key), bytes));
  const asked = [...reads.values()];
  for (const [at, reply] of (await query(asked)).entries())
    if (reply !== null) raise(asked[at]?.command[2], typeof reply === "number" ? reply : JSON_BYTES_MAX);
  return changes.map((ofCommand) => {
    let cost = 0;
    for (const { key, from, addedBytes, isEdit } of ofCommand) {
      if (isEdit) cost += sizeOf(key);
      raise(key, sizeOf(from) + addedBytes);
    }
    return cost;
  });
}
