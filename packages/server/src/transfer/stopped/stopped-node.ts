import { copyFileSync, existsSync, readdirSync, readFileSync, symlinkSync } from "node:fs";
import { join, resolve } from "node:path";
import { type GroupId, type Lsn, META_GROUP, SherdError } from "../../core/base/index.ts";
import type { Env } from "../../core/env/index.ts";
import { AppliedState } from "../../core/execution/state-machine/index.ts";
import { mapOfWholeLog } from "../../core/node/index.ts";
import { type ClusterMap, SavedMap } from "../../core/replication/cluster/index.ts";
import { type ApplyFailure, readApplyFailures, recoverGroup } from "../../core/replication/replica/index.ts";
import type { Keyspace, Store, StoredRows } from "../../core/storage/store/index.ts";
import { type ReadOnlyLog, readLog } from "../../core/storage/wal/index.ts";
import { usingDirectory } from "../../daemon/data-directory.ts";
import { dataPaths, type Identity, identityOf, notDataDirectory } from "../../daemon/identity.ts";
import { SavedUsers } from "../../daemon/users.ts";
import { lockHolder, openPlatformDisk } from "../../platform/disk/index.ts";
import { type Cleanups, openScratchStore, type ScratchStore } from "../scratch/index.ts";

/** LevelDB never changes an SSTable, and deletes only the link. */
const IS_TABLE = /\.(ldb|sst)$/;

/** A replica that has its rows. */
export interface StoppedReplica {
  readonly node: StoppedNode;
  readonly keyspace: Keyspace;
  /** The LSN of the first command that the stored rows lack. */
  readonly rowsLsn: Lsn;
  /** The last entry that can be applied to the rows. */
  readonly last: Pick<AppliedState, "index" | "term">;
  /** Why the entries after the rows cannot be applied, if that is so. */
  readonly logProblem: string | undefined;
}

/** The data directory of a stopped node, opened for reading. */
export class StoppedNode {
  readonly path: string;
  readonly identity: Identity;
  readonly env: Env;
  readonly store: Store;
  readonly rows: StoredRows;
  readonly #scratch: string;
  readonly #log: ReadOnlyLog | SherdError;

  private constructor(path: string, identity: Identity, { path: scratch, env, store, rows }: ScratchStore) {
    this.path = path;
    this.identity = identity;
    this.env = env;
    this.store = store;
    this.rows = rows;
    this.#scratch = scratch;
    this.#log = tryReadLog(env, path);
  }

  /** Adds what must be undone afterwards to `cleanups`, also if it fails. */
  static async open(directory: string, cleanups: Cleanups): Promise<StoppedNode> {
    const path = resolve(directory);
    if (!existsSync(dataPaths(path).identity)) throw await usingDirectory(path, () => notDataDirectory(directory));
    // Taking the lock would change the directory, which may also be mounted read-only.
    const holder = await usingDirectory(path, () => lockHolder(path));
    if (holder !== undefined) {
      const advice = "Stop the node first, or export from the running cluster without --data.";
      throw new SherdError("SHERD_DATA_IN_USE", `Process ${holder} uses ${path}.`, { advice });
    }
    const identity = await usingDirectory(path, () => identityOf(path));
    const link = (scratch: string): Promise<void> =>
      usingDirectory(path, () => linkStore(dataPaths(path).store, scratch));
    return new StoppedNode(path, identity, await openScratchStore("export", cleanups, link));
  }

  /** Makes a message name the node's SSTables instead of their links in the scratch store. */
  withRealPaths(text: string): string {
    return text.split(this.#scratch).join(dataPaths(this.path).store);
  }

  /** Only a replica without a `logProblem` may use it. */
  get log(): ReadOnlyLog {
    if (this.#log instanceof SherdError) throw this.#log;
    return this.#log;
  }

  /** Describes the loss if the end of the log is missing. The entries before it can be applied. */
  get lostFrames(): string | undefined {
    return this.#log instanceof SherdError ? undefined : this.#log.lostFrames;
  }

  get replicas(): StoppedReplica[] {
    return this.store.keyspaces.flatMap((keyspace) => {
      if (keyspace.corruption !== undefined) return [];
      const applied = AppliedState.read((name) => keyspace.system(name));
      return applied.index === 0
        ? []
        : [{ node: this, keyspace, rowsLsn: applied.lsn, ...this.#endOf(keyspace, applied) }];
    });
  }

  /**
   * Why the rows or the log of this group's replica cannot be used. Undefined if they can, or if there is no replica.
   */
  problemOf(group: GroupId): string | undefined {
    const keyspace = this.store.keyspaces.find((one) => one.group === group);
    return keyspace?.corruption?.detail ?? this.replicas.find((one) => one.keyspace === keyspace)?.logProblem;
  }

  /** The commands that the replica has failed to apply. Releases before 0.4.0 have not recorded them. */
  failuresOf(keyspace: Keyspace): readonly ApplyFailure[] {
    return readApplyFailures(openPlatformDisk(this.path, this.env), keyspace);
  }

  #endOf({ group }: Keyspace, applied: AppliedState): Pick<StoppedReplica, "last" | "logProblem"> {
    try {
      const { last, reset } = recoverGroup(group, this.log.recovered.get(group), applied);
      const term = reset ? undefined : this.log.term(group, last);
      return { last: { index: last, term: term ?? applied.term }, logProblem: undefined };
    } catch (error) {
      if (!(error instanceof SherdError)) throw error;
      return { last: { index: applied.index, term: applied.term }, logProblem: error.detail };
    }
  }

  /** The newest cluster map that the directory has, with the newest users. */
  get map(): ClusterMap {
    const disk = openPlatformDisk(this.path, this.env);
    const saved = new SavedUsers(disk).startFrom(new SavedMap(disk).startFrom(this.identity.plan), undefined);
    const meta = this.replicas.find(({ keyspace }) => keyspace.group === META_GROUP);
    const logged = meta && mapOfLog(meta.logProblem === undefined ? this.log : undefined, meta);
    if (logged === undefined || logged.version <= saved.version) return saved;
    return (logged.users?.version ?? -1) < (saved.users?.version ?? -1) ? { ...logged, users: saved.users } : logged;
  }

  /** Throws if the node has been started since `open`, because it may have changed files while they were read. */
  checkStillStopped(): void {
    if (identityOf(this.path).bootCounter === this.identity.bootCounter) return;
    const advice = "Stop the node, and run the export again.";
    throw new SherdError("SHERD_DATA_IN_USE", `The node of ${this.path} was started during the export.`, { advice });
  }
}

const mapOfLog = (log: ReadOnlyLog | undefined, { keyspace, last }: StoppedReplica): ClusterMap =>
  mapOfWholeLog({ last: () => last.index, readNow: (...range) => log?.readNow(...range) ?? [] }, keyspace);

function linkStore(from: string, to: string): void {
  // LevelDB only reads the manifest that it recovers from. That of an earlier release can have gigabytes.
  const current = join(from, "CURRENT");
  const manifest = existsSync(current) ? readFileSync(current, "utf8").trim() : undefined;
  for (const entry of readdirSync(from, { withFileTypes: true })) {
    if (entry.isDirectory()) continue;
    const [source, target] = [join(from, entry.name), join(to, entry.name)];
    if (IS_TABLE.test(entry.name) || entry.name === manifest) symlinkSync(source, target);
    else copyFileSync(source, target);
  }
}

/** A corrupt log does not prevent the export of the rows. */
function tryReadLog(env: Env, path: string): ReadOnlyLog | SherdError {
  try {
    return readLog(env, openPlatformDisk(path, env), "log");
  } catch (error) {
    if (error instanceof SherdError) return error;
    throw error;
  }
}
