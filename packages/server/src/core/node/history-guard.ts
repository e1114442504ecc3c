import { bytesEqual, type GroupId, index, SherdError, utf8, utf8Bytes } from "../base/index.ts";
import { forcedTermOf } from "../execution/state-machine/index.ts";
import type { Entry, LogFinding } from "../raft/index.ts";
import { type CurrentMap, nodeOf, OUTDATED } from "../replication/cluster/index.ts";
import type { Replica } from "../replication/replica/index.ts";
import type { Keyspace } from "../storage/store/index.ts";
import type { NodeOptions } from "./options.ts";

/**
 * The name of the file that marks a replica as diverged, and holds the description. It includes the term of the last
 * recovery that made the replica its group's only voter, so that another such recovery voids the marker.
 */
export const divergedMarkerOf = (keyspace: Keyspace): string =>
  `diverged-${keyspace.group}-${keyspace.replica}-${forcedTermOf(keyspace)}`;

type Options = Pick<NodeOptions, "self" | "env" | "disk" | "log">;

/**
 * Acts on evidence that this node or another one was restored from an old copy of its directory (docs/inside/nodes.md).
 * Each finding is recorded on disk, because the evidence may be gone after a restart.
 */
export class HistoryGuard {
  readonly #options: Options;
  readonly #map: CurrentMap;
  readonly #diverged: Replica[] = [];

  constructor(options: Options, map: CurrentMap) {
    this.#options = options;
    this.#map = map;
  }

  onFinding(replica: Replica, finding: LogFinding): void {
    const { self, env, disk } = this.#options;
    const { group } = replica;
    if (finding.kind === "compare" && !finding.entries.some((entry) => this.#differsFromLog(group, entry))) return;
    const node = nodeOf(this.#map.current, group, finding.leader);
    const name = (node && this.#map.current.nodes.get(node)?.name) ?? `replica ${finding.leader}`;
    const entries = `the entries of group ${group} up to index ${finding.index}`;
    if (finding.kind === "forgotten") {
      const detail = `${self.name} has acknowledged ${entries} to ${name} in term ${finding.term}, but its log no longer has them.`;
      disk.writeFile(OUTDATED, utf8Bytes(detail));
      env.fatal(new SherdError("SHERD_DATA_OLDER_COPY", detail));
    }
    const detail = `${self.name} has committed ${entries}, but ${name}, the leader of term ${finding.term}, lacks some of them.`;
    disk.writeFile(divergedMarkerOf(replica.keyspace), utf8Bytes(detail));
    this.#stop(replica, detail);
  }

  /** Stops a replica that was found to have diverged before this start. */
  onOpened(replica: Replica): void {
    const detail = this.#options.disk.readFile(divergedMarkerOf(replica.keyspace));
    if (detail !== undefined) this.#stop(replica, utf8(detail));
  }

  /** A diverged replica's entries block the WAL's truncation if they are too large to rewrite. That must not fill the disk. */
  tick(): void {
    const { env, log } = this.#options;
    for (const { group, stopped } of this.#diverged) {
      if (!log.exceedsRetention(group)) continue;
      const detail = `${stopped?.detail} The node exits, because the log that keeps them has reached its size limit.`;
      env.fatal(new SherdError("SHERD_REPLICA_DIVERGED", detail));
    }
  }

  #stop(replica: Replica, detail: string): void {
    this.#diverged.push(replica);
    replica.stop(new SherdError("SHERD_REPLICA_DIVERGED", detail));
  }

  /** The read blocks, so that the replica stops before it acknowledges anything. A healthy group hardly ever needs it. */
  #differsFromLog(group: GroupId, entry: Entry): boolean {
    const { log } = this.#options;
    if (entry.index < log.first(group) || log.term(group, entry.index) !== entry.term) return false;
    return log.readNow(group, entry.index, index(entry.index + 1)).some(({ data }) => !bytesEqual(data, entry.data));
  }
}
