import { type GroupId, META_GROUP } from "../../core/base/index.ts";
import { allShardsOf, type ClusterMap, coordinatorOf, machineOf } from "../../core/replication/cluster/index.ts";
import type { MetricDefinition } from "./metric.ts";
import { each, one } from "./samples.ts";

const GAUGE = { type: "gauge", heading: "Availability" } as const;

const shardOf = (map: ClusterMap, group: GroupId): string =>
  group === META_GROUP ? "meta" : group === coordinatorOf(map) ? "coordinator" : String(group);

export const AVAILABILITY: readonly MetricDefinition[] = [
  {
    ...GAUGE,
    name: "sherd_shard_stalled",
    help: "1 while the requests that this node has for the shard keep waiting or timing out.",
    labels: ["shard"],
    collect: ({ node: { map, stalledGroups } }) => {
      const stalled = new Set(stalledGroups);
      return each(
        allShardsOf(map),
        ({ group }) => ({ shard: shardOf(map, group) }),
        ({ group }) => Number(stalled.has(group)),
      );
    },
  },
  {
    ...GAUGE,
    name: "sherd_shard_survives_loss",
    help: "1 if the shard would keep its quorum after the loss of any one `node`, `machine` or `zone`. Only its leader has a sample.",
    labels: ["shard", "domain"],
    collect: ({ node }) =>
      each(
        node.quorumRisks(),
        ({ group, domain }) => ({ shard: shardOf(node.map, group), domain }),
        ({ risk }) => Number(risk === undefined),
      ),
  },
  {
    ...GAUGE,
    name: "sherd_shard_at_risk",
    help: "1 for each loss that the shard would not survive. The cause is `placement`, `outage`, `lag`, `network` or `size`. Only its leader has a sample.",
    labels: ["shard", "domain", "cause"],
    collect: ({ node }) =>
      node
        .quorumRisks()
        .flatMap(({ group, domain, risk }) =>
          risk === undefined ? [] : one(1, { shard: shardOf(node.map, group), domain, cause: risk.cause }),
        ),
  },
  {
    ...GAUGE,
    name: "sherd_machine_info",
    help: "Always 1. The labels give the node's machine, and whether that is only assumed from its host.",
    labels: ["machine", "assumed"],
    collect: ({ node }) => {
      const { name, isAssumed } = machineOf(node.map, node.id);
      return one(1, { machine: name, assumed: String(isAssumed) });
    },
  },
];
