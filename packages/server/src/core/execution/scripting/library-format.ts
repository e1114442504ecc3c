/** How function libraries are stored and sent between nodes (docs/formats/cross-shard.md). */

import { type ByteReader, type ByteWriter, latin1, latin1Bytes } from "../../base/index.ts";
import { Libraries, type Library, type LibraryFunction } from "../commands/index.ts";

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
}

/** Returns the update that turns `base` into the given libraries. Without `base`, the update suits any receiver. */
export function libraryUpdateTo(
  { version, libraries }: VersionedLibraries,
  base: Libraries = Libraries.NONE,
): LibraryUpdate {
  const isKept = ({ name, sha }: Library): boolean => base.named(name)?.sha === sha;
  const kept = libraries.all.filter(isKept).map(({ name }) => name);
  return { version, kept, added: libraries.all.filter((library) => !isKept(library)) };
}

export function applyLibraryUpdate(base: Libraries, { version, kept, added }: LibraryUpdate): VersionedLibraries {
  return { version, libraries: new Libraries([...kept.flatMap((name) => base.named(name) ?? []), ...added]) };
}

function readEach<Item>(input: ByteReader, read: () => Item): Item[] {
  const items: Item[] = [];
  for (let left = input.u32(); left > 0; left -= 1) items.push(read());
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

export function writeLibraryUpdate(out: ByteWriter, { version, kept, added }: LibraryUpdate): void {
  out.u64(version);
  out.u32(kept.length);
  for (const name of kept) out.block(latin1Bytes(name));
  out.u32(added.length);
  for (const library of added) writeLibrary(out, library);
}

export const readLibraryUpdate = (input: ByteReader): LibraryUpdate => ({
  version: input.u64(),
  kept: readEach(input, () => latin1(input.block())),
  added: readEach(input, () => readLibrary(input)),
});
