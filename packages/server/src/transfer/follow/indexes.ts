/*
 * The definitions in a snapshot are in the private format of the source's search module, so the copier asks the source
 * for its current ones. The stream repeats all changes since the snapshot, which leads to the same definitions.
 */

import { ClientError } from "@sherd/client";
import {
  type FoundIndexes,
  IndexWriter,
  isSameDefinition,
  type LeftOutIndex,
  NO_INDEXES,
  readIndexes,
  type Store,
  type StoredIndexes,
  textOf,
} from "../data/index.ts";

export interface CopiedIndexes {
  readonly stored: StoredIndexes;
  readonly unread: FoundIndexes;
}

/** It does not wait for a source that is unavailable, because the spool must be applied nevertheless. */
async function readOnce(source: Store): Promise<FoundIndexes> {
  try {
    return await readIndexes(source, [(command) => source.callOnce(Buffer.alloc(0), command)]);
  } catch (error) {
    if (error instanceof ClientError) return { ...NO_INDEXES, refusal: "the source is unavailable" };
    throw error;
  }
}

/** At the `end` of a copy, it adds the indexes that an earlier call has missed. */
export async function copyIndexes(source: Store, target: Store, when: "load" | "end"): Promise<CopiedIndexes> {
  const unread = await (when === "load" ? readOnce(source) : readIndexes(source));
  const writer = new IndexWriter(target, true);
  await writer.catchUp(unread.definitions);
  return { stored: writer.stored, unread };
}

export interface ComparedIndexes {
  /** The source's indexes that the target lacks, or has with another schema. */
  readonly differing: readonly Uint8Array[];
  readonly uncompared: readonly LeftOutIndex[];
  /** Why the source has not listed its indexes, if it has not. */
  readonly refusal: string | undefined;
}

export async function compareIndexes(source: Store, target: Store): Promise<ComparedIndexes> {
  const { definitions, leftOut, refusal } = await readIndexes(source);
  const found = definitions.length === 0 ? NO_INDEXES : await readIndexes(target);
  const hasNoSearch = found.lacksSearch === true || target.database !== 0;
  // Another server's keys may well be copied to a target without search, so only sherd's indexes count as missing there.
  const reason =
    hasNoSearch && source.topology.kind !== "sherd" ? "the target has no search in this database" : found.refusal;
  if (reason !== undefined)
    return { differing: [], uncompared: [...leftOut, ...definitions.map(([name]) => ({ name, reason }))], refusal };
  const byName = new Map(found.definitions.map((args) => [textOf(args[0]), args]));
  const differing = definitions.filter((args) => {
    const other = byName.get(textOf(args[0]));
    return other === undefined || !isSameDefinition(args, other);
  });
  return { differing: differing.map(([name]) => name), uncompared: leftOut, refusal };
}
