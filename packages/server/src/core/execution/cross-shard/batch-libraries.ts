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
 * The coordinator's copy of the libraries, which lasts for one term. It needs no validation: a shard has sent it through
 * its log, only the coordinator changes libraries, and a batch cannot commit once there is a successor.
 */
export interface LibraryCache {
  current?: VersionedLibraries | undefined;
  /** All shards had the version of `current` when they were last locked. */
  areShardsEqual?: boolean;
}

interface Dependencies {
  readonly libraryCache: LibraryCache;
  readonly shards: Shards;
  readonly running: RunningRequest;
  readonly undo: UndoLog;
  readonly whole: WholeKeyspace;
}

/** The function libraries as the requests of a batch see and change them. */
export class BatchLibraries implements LibraryStore {
  /** The shard that must be asked for its libraries before the next pass. */
  shardToAsk: GroupId | undefined;
  readonly #deps: Dependencies;
  /** The libraries after each change of the batch. */
  readonly #changes: Libraries[] = [];

  constructor(deps: Dependencies) {
    this.#deps = deps;
  }

  read(): Libraries | undefined {
    const { libraryCache, running } = this.#deps;
    return this.#changes.at(-1) ?? libraryCache.current?.libraries ?? this.#miss(running.homeShard);
  }

  /**
   * Shards differ only if one has been recreated after a loss. A change starts from the newest version, and repairs that.
   * Once all shards are known to have the same version, a change that fails or alters nothing needs no lock.
   */
  readToReplace(): Libraries | undefined {
    const { whole, libraryCache } = this.#deps;
    if (libraryCache.areShardsEqual === true && !whole.isLocked) return this.read();
    if (!whole.requireLock()) return undefined;
    const [group, version] = [...whole.libraryVersions].reduce((newest, one) => (one[1] > newest[1] ? one : newest));
    const cached = libraryCache.current?.version ?? -1;
    if (cached < version) return this.#miss(group);
    libraryCache.areShardsEqual = [...whole.libraryVersions.values()].every((one) => one === cached);
    return this.read();
  }

  replace(libraries: Libraries): boolean {
    const { shards, running, undo, whole, libraryCache } = this.#deps;
    if (libraryCache.areShardsEqual === true && this.read()?.equals(libraries) === true) return true;
    if (!whole.requireLock()) return false;
    for (const group of shards.all) running.writtenShards.add(group);
    undo.push(this.#changes, libraries);
    return true;
  }

  #miss(source: GroupId): undefined {
    this.#deps.running.hasMissed = true;
    this.shardToAsk = source;
    return undefined;
  }

  /** Takes the reply of the shard `shardToAsk`. */
  acceptLibraries(all: LibraryUpdate): void {
    this.shardToAsk = undefined;
    this.#deps.libraryCache.current = applyLibraryUpdate(Libraries.NONE, all);
  }

  /** The libraries after the batch, if it changes them. */
  get #result(): VersionedLibraries | undefined {
    const [libraries, base] = [this.#changes.at(-1), this.#deps.libraryCache.current];
    return libraries && base && { version: base.version + 1, libraries };
  }

  updateFor(group: GroupId): LibraryUpdate | undefined {
    const { whole, libraryCache } = this.#deps;
    const [result, base] = [this.#result, libraryCache.current];
    if (result === undefined) return undefined;
    return libraryUpdateTo(result, whole.libraryVersions.get(group) === base?.version ? base?.libraries : undefined);
  }

  /** Call this once, when the batch has committed. */
  commit(): void {
    const { libraryCache } = this.#deps;
    libraryCache.current = this.#result ?? libraryCache.current;
  }
}
