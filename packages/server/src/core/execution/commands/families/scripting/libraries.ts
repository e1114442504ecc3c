import type { Slot } from "../../../../base/index.ts";
import { areSameIndexes, type StoredIndex } from "../search/stored-index.ts";

/** Bit N of a function's flags is the flag at index N. `packages/lua/src/library.c` has the same list. */
export const FUNCTION_FLAGS = ["no-writes", "allow-oom", "allow-stale", "no-cluster", "allow-cross-slot-keys"] as const;
/** The only flags with an effect. The others refer to states that a shard does not have. */
export const NO_WRITES_FLAG = 1;
export const ALLOW_OOM_FLAG = 2;

/** The maximum total size of all libraries. Every replica holds them in memory. */
export const LIBRARIES_BYTES_MAX: number = 32 * 1024 * 1024;
/**
 * The maximum total size of the libraries' memory images. A node has room to cache them all, so a call never pays for
 * loading a library again.
 */
export const LIBRARY_IMAGES_BYTES_MAX: number = 128 * 1024 * 1024;
/** What a library and a function count in addition to their texts. This also limits their numbers. */
const LIBRARY_OVERHEAD_BYTES = 1_024;
const FUNCTION_OVERHEAD_BYTES = 256;

export interface LibraryFunction {
  readonly name: string;
  readonly description: Uint8Array | null;
  readonly flags: number;
}

/** A function library, as FUNCTION LOAD has found it. */
export interface Library {
  readonly name: string;
  /** The source, including its first line. */
  readonly code: Uint8Array;
  /** The SHA-1 of the source in hex. */
  readonly sha: string;
  /** The size of Lua's memory after the library has been loaded. */
  readonly imageBytes: number;
  /** In the order in which the library registers them. */
  readonly functions: readonly LibraryFunction[];
}

export interface FoundFunction {
  readonly library: Library;
  /** The index in `library.functions`. */
  readonly index: number;
}

export const sizeOfLibrary = ({ code, functions }: Library): number =>
  functions.reduce(
    (bytes, { name, description }) => bytes + FUNCTION_OVERHEAD_BYTES + name.length + (description?.length ?? 0),
    LIBRARY_OVERHEAD_BYTES + code.length,
  );

const NO_INDEXES: readonly StoredIndex[] = [];

const byName = (left: { name: string }, right: { name: string }): number => (left.name < right.name ? -1 : 1);

/**
 * The cluster's catalog, which is immutable. It has two sections: the function libraries, and the definitions of search
 * indexes. As in Redis, case matters in the name of a library or an index, but not in that of a function.
 */
export class Libraries {
  static readonly NONE: Libraries = new Libraries([]);
  /** Sorted by name. */
  readonly all: readonly Library[];
  /** The size that LIBRARY_IMAGES_BYTES_MAX limits. */
  readonly imageBytes: number;
  /** Sorted by name. A shard keeps this array, and each definition in it, for as long as it does not change. */
  readonly indexes: readonly StoredIndex[];
  #byName: Map<string, Library> | undefined;
  #byFunction: Map<string, FoundFunction> | undefined;

  constructor(all: readonly Library[], indexes: readonly StoredIndex[] = NO_INDEXES) {
    this.indexes = indexes;
    this.all = all.toSorted(byName);
    this.imageBytes = all.reduce((bytes, { imageBytes }) => bytes + imageBytes, 0);
  }

  equals({ all, indexes }: Libraries): boolean {
    const hasSameLibraries = all.length === this.all.length && all.every(({ sha }, at) => sha === this.all[at]?.sha);
    return hasSameLibraries && areSameIndexes(indexes, this.indexes);
  }

  withIndexes(indexes: readonly StoredIndex[]): Libraries {
    return new Libraries(this.all, indexes.toSorted(byName));
  }

  indexNamed(name: string): StoredIndex | undefined {
    return this.indexes.find((index) => index.name === name);
  }

  get functionCount(): number {
    return this.all.reduce((count, { functions }) => count + functions.length, 0);
  }

  /** The size that LIBRARIES_BYTES_MAX limits. */
  get bytes(): number {
    return this.all.reduce((bytes, library) => bytes + sizeOfLibrary(library), 0);
  }

  named(name: string): Library | undefined {
    this.#byName ??= new Map(this.all.map((library) => [library.name, library]));
    return this.#byName.get(name);
  }

  /** One library may have names that differ only in case. The exact name then wins. */
  find(name: string): FoundFunction | undefined {
    this.#byFunction ??= this.#indexFunctions();
    return this.#byFunction.get(name) ?? this.#byFunction.get(name.toLowerCase());
  }

  #indexFunctions(): Map<string, FoundFunction> {
    const byName = new Map<string, FoundFunction>();
    for (const library of this.all) {
      for (const [index, { name }] of library.functions.entries()) {
        const found = { library, index };
        if (!byName.has(name.toLowerCase())) byName.set(name.toLowerCase(), found);
        byName.set(name, found);
      }
    }
    return byName;
  }
}

/** Where a command finds the libraries. If a method returns undefined, the handler must abort. */
export interface LibraryStore {
  /** `slot` is the one by which the command was routed. */
  read(slot: Slot): Libraries | undefined;
  /** Reads the libraries in order to replace them. Only the coordinator can do that. */
  readToReplace(): Libraries | undefined;
  /**
   * Locks all shards, unless they have these libraries. If this returns false, the handler must abort.
   */
  replace(libraries: Libraries): boolean;
}
