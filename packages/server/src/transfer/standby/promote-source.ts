import { isDeepStrictEqual } from "node:util";
import { type ClusterIdentity, identityOf, isSameCluster } from "../../core/archive/index.ts";
import { type Lsn, lsnAt } from "../../core/base/index.ts";
import { type ClusterMap, decodeMap } from "../../core/replication/cluster/index.ts";
import { fieldsOf, listOf, requireInteger, requireList, type Store, textOf, unexpectedReply } from "../data/index.ts";
import { RELOAD_STANDBY } from "../replay/index.ts";
import type { MirrorPosition } from "./mirror-types.ts";
import { callOrThrow, notPromoted } from "./promote-errors.ts";

/** The running cluster from which a planned switch takes over. */
export class PromotionSource {
  readonly name: string;
  readonly store: Store;

  constructor(store: Store) {
    this.name = store.name;
    this.store = store;
  }

  /** Returns the current map, and throws unless this is the archived cluster. */
  async identifiedMap(archived: ClusterIdentity, withUsers: boolean): Promise<ClusterMap> {
    const advice = "Pass the cluster that the archiver reads to --source.";
    if (this.store.topology.kind !== "sherd") throw notPromoted(`${this.name} is not a sherd cluster.`, advice);
    const [bytes] = listOf(await callOrThrow(this.store, "SHERD.ARCHIVE", "MAP", ...(withUsers ? ["USERS"] : [])));
    const map = decodeMap(bytes as Uint8Array, `the reply of ${this.name}`);
    if (!isSameCluster(archived, identityOf(map)))
      throw notPromoted(`${this.name} is not the cluster that the target follows.`, advice);
    return map;
  }

  /** Returns the current map, and throws unless this cluster's logs continue the archived ones. */
  async verifiedMap(archived: ClusterIdentity, withUsers: boolean): Promise<ClusterMap> {
    const map = await this.identifiedMap(archived, withUsers);
    if (!isDeepStrictEqual(archived.history, identityOf(map).history))
      throw notPromoted(
        `${this.name} has been recovered or has skipped a command, so the target cannot catch up with it.`,
        "--without-source --without-archive promotes the target with the data that it has.",
        RELOAD_STANDBY,
      );
    if (map.standby !== undefined)
      throw notPromoted(
        `${this.name} is itself a standby, so clients write to another cluster, which this command cannot drain.`,
        "Promote that standby first, or give up the later writes with --without-source.",
      );
    return map;
  }

  async timeMs(): Promise<number> {
    const [seconds, microseconds] = requireList(await callOrThrow(this.store, "TIME"));
    return requireInteger(seconds) * 1_000 + requireInteger(microseconds) / 1_000;
  }

  async isReadOnly(): Promise<boolean> {
    return textOf(fieldsOf(await callOrThrow(this.store, "CONFIG", "GET", "read-only")).get("read-only")) === "yes";
  }

  /** Makes all shards refuse writes. The returned function tells whether a position has all that they have accepted. */
  async fence(): Promise<(position: MirrorPosition) => boolean> {
    const pairs = requireList(await callOrThrow(this.store, "SHERD.STANDBY", "FENCE")).map(requireInteger);
    if (pairs.length === 0) throw unexpectedReply("the end of each shard's log");
    return ({ lsns, lastGroup }) => {
      const applied = new Map(lsns);
      // A shard that the position lacks is new to it, or has been removed after the fence.
      const has = (group: number, index: number): boolean =>
        applied.has(group) ? (applied.get(group) as Lsn) >= lsnAt(index + 1) : group <= lastGroup;
      return pairs.every((group, at) => at % 2 === 1 || has(group, Number(pairs[at + 1])));
    };
  }
}
