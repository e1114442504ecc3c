import { ByteReader, ByteWriter } from "../../base/index.ts";
import { Libraries } from "../commands/index.ts";
import {
  applyLibraryUpdate,
  type LibraryUpdate,
  NEVER_LOADED,
  readIndexes,
  readLibrary,
  type VersionedLibraries,
  writeIndexes,
  writeLibrary,
} from "./library-format.ts";

/** The name of the system row that holds the version of the libraries, as a u64. */
const VERSION_ROW = "functions";
/** A library's row is named by this prefix and the library's name. */
const PREFIX = "function:";
/** The row with the definitions of all indexes. It exists only while there are some. */
const INDEXES_ROW = "search-definitions";

interface SystemRows {
  system(name: string): Uint8Array | undefined;
  systemNames(prefix: string): readonly string[];
}

/** A shard's copy of the cluster's function libraries and indexes. Only the coordinator changes this replicated state. */
export class StoredLibraries {
  current: VersionedLibraries = NEVER_LOADED;
  /** What the system rows contain. */
  #saved: VersionedLibraries;

  constructor(rows: SystemRows) {
    const version = rows.system(VERSION_ROW);
    if (version !== undefined) {
      const stored = rows.systemNames(PREFIX).flatMap((name) => rows.system(name) ?? []);
      const indexes = rows.system(INDEXES_ROW);
      const libraries = new Libraries(
        stored.map((bytes) => readLibrary(new ByteReader(bytes))),
        indexes && readIndexes(new ByteReader(indexes)),
      );
      this.current = { version: new ByteReader(version).u64(), libraries };
    }
    this.#saved = this.current;
  }

  /**
   * Ignores an update that is not newer. That is the usual case for a handover of slots, which always includes the
   * source's libraries.
   */
  update(update: LibraryUpdate): void {
    if (update.version > this.current.version) this.current = applyLibraryUpdate(this.current.libraries, update);
  }

  /** Writes or removes the rows of the libraries that have changed since the last call. */
  writeChanges(put: (name: string, bytes: Uint8Array) => void, remove: (name: string) => void): void {
    if (this.#saved === this.current) return;
    const { version, libraries } = this.current;
    const saved = this.#saved.libraries;
    for (const { name } of saved.all) if (libraries.named(name) === undefined) remove(PREFIX + name);
    for (const library of libraries.all) {
      if (saved.named(library.name) === library) continue;
      const out = new ByteWriter();
      writeLibrary(out, library);
      put(PREFIX + library.name, out.copy());
    }
    if (libraries.indexes.length === 0) {
      if (saved.indexes.length > 0) remove(INDEXES_ROW);
    } else if (libraries.indexes !== saved.indexes) {
      const out = new ByteWriter();
      writeIndexes(out, libraries.indexes);
      put(INDEXES_ROW, out.copy());
    }
    const out = new ByteWriter(8);
    out.u64(version);
    put(VERSION_ROW, out.copy());
    this.#saved = this.current;
  }
}
