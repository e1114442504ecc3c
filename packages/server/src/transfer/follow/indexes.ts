/*
 * The definitions in a snapshot are in the private format of the source's search module, so the copier asks the source
 * for its current ones. The stream repeats all changes since the snapshot, which leads to the same definitions.
 */

import { isDeepStrictEqual } from "node:util";
import { ClientError } from "@sherd/client";
import {
  type FoundIndexes,
  type IndexEntry,
  type IndexResult,
  IndexWriter,
  indexBehind,
  isSameDefinition,
  type LeftOutIndex,
  NO_INDEXES,
  nameOfIndex,
  ONLY_DATABASE_0,
  readIndexes,
  type Store,
  type StoredIndexes,
  serversOf,
  textOf,
} from "../data/index.ts";
import { compareContents, defaultDialectOf } from "./index-contents.ts";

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
  /** The source's indexes that the target lacks, or has with another schema or other aliases. */
  readonly differing: readonly Uint8Array[];
  readonly onlyInTarget: readonly Uint8Array[];
  /** The indexes that have the same definition, but another number of documents. */
  readonly otherDocuments: readonly LeftOutIndex[];
  /** It is set if the source has indexes, and both sides are known to have different default dialects. */
  readonly dialects: { readonly source: number; readonly target: number } | undefined;
  readonly uncompared: readonly LeftOutIndex[];
  /** Why the source has not listed its indexes, if it has not. */
  readonly refusal: string | undefined;
}

/** Only sherd lists its aliases, so another target is asked for each, and another source may have more. */
async function compareIndex(
  source: Store,
  target: Store,
  wanted: IndexEntry,
  found: IndexEntry | undefined,
): Promise<IndexResult> {
  if (found === undefined || !isSameDefinition(wanted.args, found.args)) return { kind: "differs" };
  return source.topology.kind === "sherd" ? compareAliases(target, wanted, found) : { kind: "same" };
}

async function compareAliases(target: Store, wanted: IndexEntry, found: IndexEntry): Promise<IndexResult> {
  if (target.topology.kind === "sherd")
    return { kind: isDeepStrictEqual(wanted.aliases.map(textOf), found.aliases.map(textOf)) ? "same" : "differs" };
  for (const ask of serversOf(target)) {
    for (const alias of wanted.aliases) {
      const owner = await indexBehind(ask, alias);
      if (owner.kind === "refused") return owner;
      if (owner.kind === "missing" || owner.value !== textOf(nameOfIndex(wanted))) return { kind: "differs" };
    }
  }
  return { kind: "same" };
}

const namesIn = ({ definitions, leftOut }: FoundIndexes): Uint8Array[] => [
  ...definitions.map(nameOfIndex),
  ...leftOut.filter(({ reason }) => reason !== ONLY_DATABASE_0).map(({ name }) => name),
];

export async function compareIndexes(source: Store, target: Store): Promise<ComparedIndexes> {
  const [wanted, found] = [await readIndexes(source), await readIndexes(target)];
  const { definitions, leftOut, refusal } = wanted;
  const known = new Set(namesIn(wanted).map(textOf));
  const onlyInTarget = refusal === undefined ? namesIn(found).filter((name) => !known.has(textOf(name))) : [];
  const hasNoSearch = found.lacksSearch === true || target.database !== 0;
  // Another server's keys may well be copied to a target without search, so only sherd's indexes count as missing there.
  const whyUnlisted =
    hasNoSearch && source.topology.kind !== "sherd" ? "the target has no search in this database" : found.refusal;
  const byName = new Map(found.definitions.map((index) => [textOf(nameOfIndex(index)), index]));
  const unread = new Map(
    found.leftOut.filter(({ isUnread }) => isUnread).map(({ name, reason }) => [textOf(name), reason]),
  );
  const [differing, uncompared]: [Uint8Array[], LeftOutIndex[]] = [[], [...leftOut]];
  const alike: Uint8Array[] = [];
  for (const index of definitions) {
    const name = nameOfIndex(index);
    const result = await compareIndex(source, target, index, byName.get(textOf(name)));
    const reason = result.kind === "refused" ? result.error.message : (whyUnlisted ?? unread.get(textOf(name)));
    if (reason !== undefined) uncompared.push({ name, reason });
    else (result.kind === "differs" ? differing : alike).push(name);
  }
  const contents = await Promise.all(alike.map((name) => compareContents(source, target, name)));
  const otherDocuments: LeftOutIndex[] = [];
  for (const [at, result] of contents.entries())
    if (result.kind !== "same")
      (result.kind === "differs" ? otherDocuments : uncompared).push({
        name: alike[at] as Uint8Array,
        reason: result.reason,
      });
  const dialects = alike.length === 0 ? undefined : await compareDialects(source, target);
  return { differing, onlyInTarget, otherDocuments, dialects, uncompared, refusal };
}

async function compareDialects(source: Store, target: Store): Promise<ComparedIndexes["dialects"]> {
  const [wanted, found] = [await defaultDialectOf(source), await defaultDialectOf(target)];
  return wanted === undefined || found === undefined || wanted === found
    ? undefined
    : { source: wanted, target: found };
}
