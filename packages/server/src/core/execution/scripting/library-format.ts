/** How function libraries and the definitions of indexes are stored and sent between nodes (docs/formats/cross-shard.md). */

import { type ByteReader, type ByteWriter, latin1, latin1Bytes, ShortInput } from "../../base/index.ts";
import {
  areSameIndexes,
  isSameIndex,
  Libraries,
  type Library,
  type LibraryFunction,
  StoredIndex,
} from "../commands/index.ts";

type Indexes = Libraries["indexes"];

/** The libraries of a cluster at one time. Every committed change raises the version. */
export interface VersionedLibraries {
  readonly version: number;
  readonly libraries: Libraries;
}

export const NEVER_LOADED: VersionedLibraries = { version: 0, libraries: Libraries.NONE };

/** A delta that describes all libraries of a version, but leaves out the sources that the receiver already has. */
export interface LibraryUpdate {
  readonly version: number;
  /** The names of the receiver's libraries that stay. */
  readonly kept: readonly string[];
  readonly added: readonly Library[];
  /** The same for the indexes. It is undefined if the version has none, as every version below format level 8. */
  readonly indexes?: { readonly kept: readonly string[]; readonly added: Indexes };
}

/** This bit of the number of kept libraries says that the update has indexes. */
const HAS_INDEXES: number = 2 ** 31;

/** Returns the update that turns `base` into the given libraries. Without `base`, the update suits any receiver. */
export function libraryUpdateTo(
  { version, libraries }: VersionedLibraries,
  base: Libraries = Libraries.NONE,
): LibraryUpdate {
  const isKept = ({ name, sha }: Library): boolean => base.named(name)?.sha === sha;
  const kept = libraries.all.filter(isKept).map(({ name }) => name);
  const update = { version, kept, added: libraries.all.filter((library) => !isKept(library)) };
  if (libraries.indexes.length === 0) return update;
  const added = libraries.indexes.filter((index) => !isSameIndex(index, base.indexNamed(index.name)));
  const keptIndexes = libraries.indexes.filter((index) => !added.includes(index)).map(({ name }) => name);
  return { ...update, indexes: { kept: keptIndexes, added } };
}

/** The result shares the unchanged definitions with `base`, even if the update repeats them. */
export function applyLibraryUpdate(base: Libraries, update: LibraryUpdate): VersionedLibraries {
  const { version, kept, added, indexes = { kept: [], added: [] } } = update;
  const unchanged = new Libraries([...kept.flatMap((name) => base.named(name) ?? []), ...added], base.indexes);
  const changed = unchanged.withIndexes([
    ...indexes.kept.flatMap((name) => base.indexNamed(name) ?? []),
    ...indexes.added.map((index) => base.indexes.find((old) => isSameIndex(index, old)) ?? index),
  ]);
  return { version, libraries: areSameIndexes(changed.indexes, base.indexes) ? unchanged : changed };
}

function readEach<Item>(input: ByteReader, read: () => Item, count = input.u32()): Item[] {
  const items: Item[] = [];
  for (let left = count; left > 0; left -= 1) items.push(read());
  return items;
}

export function writeLibrary(out: ByteWriter, { name, sha, code, imageBytes, functions }: Library): void {
  out.block(latin1Bytes(name));
  out.block(latin1Bytes(sha));
  out.block(code);
  out.u32(imageBytes);
  out.u32(functions.length);
  for (const one of functions) {
    out.block(latin1Bytes(one.name));
    out.u8(one.flags);
    out.u8(one.description === null ? 0 : 1);
    if (one.description !== null) out.block(one.description);
  }
}

const readFunction = (input: ByteReader): LibraryFunction => ({
  name: latin1(input.block()),
  flags: input.u8(),
  description: input.u8() === 1 ? input.block().slice() : null,
});

/** The result holds no views of the input. */
export const readLibrary = (input: ByteReader): Library => ({
  name: latin1(input.block()),
  sha: latin1(input.block()),
  code: input.block().slice(),
  imageBytes: input.u32(),
  functions: readEach(input, () => readFunction(input)),
});

export function writeIndexes(out: ByteWriter, indexes: Indexes): void {
  out.u32(indexes.length);
  for (const { args, aliases } of indexes) {
    out.u32(args.length);
    for (const arg of args) out.block(arg);
    out.u32(aliases.length);
    for (const alias of aliases) out.block(latin1Bytes(alias));
  }
}

/** The result holds no views of the input. */
export const readIndexes = (input: ByteReader): Indexes =>
  readEach(input, () => {
    const args = readEach(input, () => input.block());
    if (args.length === 0) throw new ShortInput("An index has no name.");
    return new StoredIndex(
      args,
      readEach(input, () => latin1(input.block())),
    );
  });

export function writeLibraryUpdate(out: ByteWriter, { version, kept, added, indexes }: LibraryUpdate): void {
  out.u64(version);
  out.u32(kept.length + (indexes === undefined ? 0 : HAS_INDEXES));
  for (const name of kept) out.block(latin1Bytes(name));
  out.u32(added.length);
  for (const library of added) writeLibrary(out, library);
  if (indexes === undefined) return;
  out.u32(indexes.kept.length);
  for (const name of indexes.kept) out.block(latin1Bytes(name));
  writeIndexes(out, indexes.added);
}

export function readLibraryUpdate(input: ByteReader): LibraryUpdate {
  const readName = (): string => latin1(input.block());
  const [version, keptCount] = [input.u64(), input.u32()];
  const kept = readEach(input, readName, keptCount % HAS_INDEXES);
  const update = { version, kept, added: readEach(input, () => readLibrary(input)) };
  if (keptCount < HAS_INDEXES) return update;
  return { ...update, indexes: { kept: readEach(input, readName), added: readIndexes(input) } };
}
