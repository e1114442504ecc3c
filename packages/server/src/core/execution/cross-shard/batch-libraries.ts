import type { GroupId } from "../../base/index.ts";
import { Libraries, type LibraryStore } from "../commands/index.ts";
import {
  applyLibraryUpdate,
  type LibraryUpdate,
  libraryUpdateTo,
  type VersionedLibraries,
} from "../scripting/index.ts";
import type { RunningRequest, Shards } from "./types.ts";
import type { UndoLog } from "./undo-log.ts";
import type { WholeKeyspace } from "./whole-keyspace.ts";

/**
 * The coordinator's copy of the function libraries, which it keeps for one Raft term. Unlike a cached row, the copy
 * needs no validation. It was current when a shard sent it, and only the coordinator changes libraries. If another node
 * has become the coordinator since, this one cannot commit a batch anyway.
 */
export interface LibraryCache {
  current?: VersionedLibraries | undefined;
  /** Whether all shards had the version of `current` when they were last locked. */
  areShardsEqual?: boolean;
}

interface Dependencies {
  readonly libraryCache: LibraryCache;
  readonly shards: Shards;
  readonly running: RunningRequest;
  readonly undo: UndoLog;
  readonly wholeKeyspace: WholeKeyspace;
}

/** The function libraries as the requests of a batch see and change them. */
export class BatchLibraries implements LibraryStore {
  /** Set after a cache miss. The caller must fetch this shard's libraries before the next pass. */
  shardToAsk: GroupId | undefined;
  readonly #deps: Dependencies;
  /** The libraries after each change that the batch has made. */
  readonly #changes: Libraries[] = [];

  constructor(deps: Dependencies) {
    this.#deps = deps;
  }

  read(): Libraries | undefined {
    const { libraryCache, running } = this.#deps;
    return this.#changes.at(-1) ?? libraryCache.current?.libraries ?? this.#miss(running.homeShard);
  }

  /**
   * Returns the libraries for a command that is going to change them. The shards' libraries differ only if a shard was
   * lost and has been recreated. A change repairs that, because it starts from the newest version of any shard.
   *
   * Finding that version locks all shards. Once they are known to be equal, the lock is left to `replace`, so that a
   * command that fails or changes nothing takes no lock.
   */
  readToReplace(): Libraries | undefined {
    const { wholeKeyspace, libraryCache } = this.#deps;
    if (libraryCache.areShardsEqual === true && !wholeKeyspace.isLocked) return this.read();
    if (!wholeKeyspace.requireLock()) return undefined;
    const [group, version] = [...wholeKeyspace.libraryVersions].reduce((newest, one) =>
      one[1] > newest[1] ? one : newest,
    );
    const cached = libraryCache.current?.version ?? -1;
    if (cached < version) return this.#miss(group);
    libraryCache.areShardsEqual = [...wholeKeyspace.libraryVersions.values()].every((one) => one === cached);
    return this.read();
  }

  replace(libraries: Libraries): boolean {
    const { shards, running, undo, wholeKeyspace, libraryCache } = this.#deps;
    if (libraryCache.areShardsEqual === true && this.read()?.equals(libraries) === true) return true;
    if (!wholeKeyspace.requireLock()) return false;
    for (const group of shards.all) running.writtenShards.add(group);
    undo.push(this.#changes, libraries);
    return true;
  }

  /**
   * Drops all indexes, as part of a flush. The flush has locked the shards, or runs again when it has. Their replies say
   * whether there are indexes, so the libraries are fetched only if there are.
   */
  dropIndexes(): void {
    const { wholeKeyspace } = this.#deps;
    const hasIndexes = wholeKeyspace.hasIndexes || (this.#changes.at(-1)?.indexes.length ?? 0) > 0;
    const libraries = hasIndexes ? this.readToReplace() : undefined;
    if (libraries !== undefined) this.replace(libraries.withIndexes([]));
  }

  #miss(source: GroupId): undefined {
    this.#deps.running.hasMissed = true;
    this.shardToAsk = source;
    return undefined;
  }

  /** Stores the reply of `shardToAsk`. */
  acceptLibraries(update: LibraryUpdate): void {
    this.shardToAsk = undefined;
    this.#deps.libraryCache.current = applyLibraryUpdate(Libraries.NONE, update);
  }

  /** The libraries after the batch, if it changes them. */
  get #result(): VersionedLibraries | undefined {
    const [libraries, base] = [this.#changes.at(-1), this.#deps.libraryCache.current];
    return libraries && base && { version: base.version + 1, libraries };
  }

  /** Returns the update for a shard's `prepare`. A shard with the expected version gets only the new libraries. */
  updateFor(group: GroupId): LibraryUpdate | undefined {
    const { wholeKeyspace, libraryCache } = this.#deps;
    const [result, base] = [this.#result, libraryCache.current];
    if (result === undefined) return undefined;
    return libraryUpdateTo(
      result,
      wholeKeyspace.libraryVersions.get(group) === base?.version ? base?.libraries : undefined,
    );
  }

  /** Call this once, when the batch has committed. */
  commit(): void {
    const { libraryCache } = this.#deps;
    libraryCache.current = this.#result ?? libraryCache.current;
  }
}
