/** The status of the search indexes. It has their names, but never a key or a value. */

import type { GroupId } from "../../base/index.ts";
import { type LocalIndex, printableName, type ShardIndexes } from "../../execution/indexing/index.ts";
import { Role } from "../../raft/index.ts";
import { type CurrentMap, membersOf } from "../../replication/cluster/index.ts";
import type { CatchUp, LeaderHints } from "../../replication/leadership/index.ts";
import type { Replica } from "../../replication/replica/index.ts";
import type { IndexReport, NodeObservations, Problem, ReplicaState } from "./model.ts";
import { describeGroups } from "./names.ts";

/** Measuring a build visits all slots. A report measures this many, and repeats the last results of the others. */
const MEASURED_BUILDS_MAX = 32;

type Sums = { -readonly [Field in keyof IndexReport]: IndexReport[Field] };

const NO_SUMS: Omit<IndexReport, "name"> = {
  replicas: 0,
  building: 0,
  failed: 0,
  indexedShare: 0,
  scanSteps: 0,
  documents: 0,
  failures: 0,
  bytes: 0,
  segments: 0,
};

export interface IndexMonitorDependencies {
  readonly map: CurrentMap;
  readonly replicas: ReadonlyMap<GroupId, Replica>;
  readonly hints: Pick<LeaderHints, "indexStateOf">;
  readonly catchUp: Pick<CatchUp, "isCaughtUp">;
}

export class IndexMonitor {
  readonly #deps: IndexMonitorDependencies;
  /** The indexes whose later builds are no rebuilds. A start or a snapshot gives a replica new ones. */
  readonly #settled: WeakSet<ShardIndexes> = new WeakSet();
  readonly #measured: WeakMap<LocalIndex, { readonly share: number; readonly report: number }> = new WeakMap();
  #reports = 0;

  constructor(deps: IndexMonitorDependencies) {
    this.#deps = deps;
  }

  tick(): void {
    const { replicas, catchUp } = this.#deps;
    for (const replica of replicas.values()) {
      const { indexes } = replica;
      if (indexes === undefined || this.#settled.has(indexes)) continue;
      // A replica that has caught up has had its leader's hints.
      if (indexes.state !== "building" || (catchUp.isCaughtUp(replica) && !this.#hasReadyMember(replica.group)))
        this.#settled.add(indexes);
    }
  }

  /**
   * True while a replica builds, after a start or a snapshot, the indexes that another replica already has. The build
   * after FT.CREATE is no such rebuild, because all nodes do it at once.
   */
  isRebuilding({ indexes }: Replica): boolean {
    return indexes !== undefined && !this.#settled.has(indexes) && indexes.state === "building";
  }

  #hasReadyMember(group: GroupId): boolean {
    const { map, hints } = this.#deps;
    return membersOf(map.current, group).some(({ node }) => hints.indexStateOf(node, group) === "ready");
  }

  /** Returns one report for each name, summed over this node's replicas. */
  report(): IndexReport[] {
    const all = [...this.#deps.replicas.values()].flatMap(({ indexes, leads }) =>
      (indexes?.defined ?? []).map((defined) => ({ ...defined, leads })),
    );
    const building = new Set(all.flatMap(({ index }) => (index?.isBuilding === true ? index : [])));
    this.#measure([...building]);
    const byName = new Map<string, Sums>();
    for (const { name, index, leads } of all) {
      const sums = byName.get(name) ?? { name: printableName(name), ...NO_SUMS };
      byName.set(name, sums);
      sums.replicas += 1;
      if (index === undefined) {
        sums.failed += 1;
        continue;
      }
      const share = building.has(index) ? (this.#measured.get(index)?.share ?? 0) : 1;
      const { documents, failures, bytes, segments } = index.statusAs(name, share);
      sums.building += Number(building.has(index));
      sums.indexedShare += share;
      sums.scanSteps += index.scanSteps;
      sums.documents += leads ? documents : 0;
      sums.failures += leads ? failures : 0;
      sums.bytes += bytes;
      sums.segments += segments;
    }
    return Array.from(byName.values(), (sums) => ({ ...sums, indexedShare: sums.indexedShare / sums.replicas }));
  }

  #measure(building: LocalIndex[]): void {
    this.#reports += 1;
    const lastReportOf = (index: LocalIndex): number => this.#measured.get(index)?.report ?? 0;
    building.sort((left, right) => lastReportOf(left) - lastReportOf(right));
    for (const index of building.slice(0, MEASURED_BUILDS_MAX))
      this.#measured.set(index, { share: index.indexedShare, report: this.#reports });
  }
}

/**
 * Only a rebuild makes a node unready, so that a rolling restart waits for it. The other problems may affect all nodes
 * alike, and a restart may be their remedy.
 */
export function indexProblems({ map, replicas }: NodeObservations): Problem[] {
  const problems: Problem[] = [];
  const add = (kind: Problem["kind"], has: (replica: ReplicaState) => boolean, textOf: (shards: string) => string) => {
    const groups = replicas.filter(has).map(({ group }) => group);
    if (groups.length > 0)
      problems.push({ kind, unready: kind === "index-rebuilding", text: textOf(describeGroups(map, groups)) });
  };
  add(
    "index-failed",
    ({ indexes }) => indexes === "failed",
    (shards) =>
      `an index has failed in ${shards}, so its searches fail where this node leads; see \`sherd events --kind index-failed\``,
  );
  add(
    "index-blocked",
    ({ indexes }) => indexes === "blocked",
    (shards) => `the indexes of ${shards} cannot be built until the disk has free space`,
  );
  add(
    "index-building",
    ({ indexes, role }) => role === Role.leader && (indexes === "building" || indexes === "blocked"),
    (shards) => `searches wait while the leader builds indexes in ${shards}`,
  );
  add(
    "index-rebuilding",
    ({ isRebuildingIndexes }) => isRebuildingIndexes === true,
    (shards) => `rebuilding the indexes of ${shards}`,
  );
  return problems;
}
