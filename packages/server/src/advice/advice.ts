import type { NodeId } from "../core/base/index.ts";
import {
  type ClusterMap,
  MULTI_SLOT_SHARE_MAX,
  membershipOf,
  pipelineOrderOf,
  recommendShards,
  SHARD_BYTES_MAX,
  type ShardRecommendation,
  stayingNodesOf,
} from "../core/replication/cluster/index.ts";
import { MINUTE_MS, type MinuteCounts } from "../core/service/console/index.ts";
import { isMostlyOrdered } from "./order-advice.ts";
import { ORDER_MANUAL } from "./second-shard.ts";
import type { Advice } from "./types.ts";

/** The result of `recommendShards` for a running cluster. */
export interface RecommendedShards extends ShardRecommendation {
  /** The reason, for people. Its wording may change between releases. */
  readonly text: string;
}

/** Fewer recent requests than this say nothing about the share that uses several slots. */
const SAMPLE_REQUESTS_MIN = 600;
/** Below this many requests per minute, capacity is no reason for advice. */
const LOADED_REQUESTS = 60_000;
/** A minute is busy if its cross-shard requests reach both this number and this share of all requests. */
const BUSY_REQUESTS = 600;
const BUSY_SHARE = 0.1;

type Reports = ReadonlyMap<NodeId, { readonly minutes?: readonly MinuteCounts[] | undefined }>;

/** `dataBytes` is the logical size of the data. */
export const recommendationFor = (map: ClusterMap, reports: Reports, dataBytes: number): RecommendedShards =>
  recommend(map, dataBytes, multiSlotShareOf(map, clusterMinutes(map, reports)));

function recommend(map: ClusterMap, dataBytes: number, multiSlotShare: number | undefined): RecommendedShards {
  const [nodes, replicas] = [stayingNodesOf(map).length, membershipOf(map).copies];
  const { shards, reason } = recommendShards({ nodes, replicas, dataBytes, multiSlotShare });
  const texts = {
    nodes: "That is the lowest number that gives every node a replica.",
    data: `That keeps a shard within ${SHARD_BYTES_MAX / 1024 ** 3} GiB, so that a lost replica is soon rebuilt.`,
    "multi-slot": describeMultiSlot(map, multiSlotShare ?? 0),
  };
  const isGuess = multiSlotShare === undefined && reason === "nodes" && shards > 1;
  const doubt = isGuess ? " Too few recent requests are known to tell how many would cross shards." : "";
  return { shards, reason, text: texts[reason] + doubt };
}

/** With order, the pipeline of a shared connection counts as one request with all its keys. */
function describeMultiSlot(map: ClusterMap, share: number): string {
  const text = `Recently, about ${Math.round(100 * share)}% of the requests used keys in several slots`;
  if (pipelineOrderOf(map) !== true) return `${text}.`;
  return `${text}, or were pipelines that \`ordered-pipelines yes\` keeps in order. Such pipelines gain from more shards only without that order: see ${ORDER_MANUAL}`;
}

function multiSlotShareOf({ shards }: ClusterMap, minutes: readonly MinuteCounts[]): number | undefined {
  const requests = sumOf(minutes, "requests");
  if (requests < SAMPLE_REQUESTS_MIN) return undefined;
  const crossing = Math.max(0, sumOf(minutes, "crossShard") - sumOf(minutes, "joined"));
  const multiSlot = Math.max(0, sumOf(minutes, "multiSlot") - sumOf(minutes, "splittableRounds"));
  // With several shards, leaders also count the parts of split requests. The estimate then rests on the chance that two
  // slots are in different shards. With one shard, the minutes may be from before a merge.
  const count = shards.length > 1 ? crossing / (1 - 1 / shards.length) : crossing + multiSlot;
  return Math.min(1, count / requests);
}

/**
 * Suggests the recommended number of shards if the data, or the load of two consecutive minutes, makes the difference
 * matter. The advice lasts while the nodes report those minutes, so a load near the thresholds does not make it flap.
 */
export function adviceFor(map: ClusterMap, reports: Reports, dataBytes: number): Advice[] {
  const reported = clusterMinutes(map, reports);
  if (map.reshard !== undefined || reported.length === 0) return [];
  // While order sends most commands to the coordinator, its load says nothing about their keys.
  const minutes = reported.filter((minute) => !isMostlyOrdered(minute));
  const current = map.shards.length;
  const share = multiSlotShareOf(map, minutes);
  const { shards, text: reason } = recommend(map, dataBytes, share);
  if (Math.max(shards, current) < 2 * Math.min(shards, current)) return [];
  const advise = (text: string): Advice[] => [
    {
      kind: shards < current ? "fewer-shards" : "more-shards",
      text,
      command: `sherd cluster reshard --shards ${shards}`,
      manual: "docs/guide/sizing.md#how-many-shards",
    },
  ];
  const busy = minutes.filter(
    ({ requests, crossShard }) => crossShard >= Math.max(BUSY_REQUESTS, BUSY_SHARE * requests),
  );
  if (shards === 1 && hasConsecutive(busy)) {
    // A read that the coordinator has taken over is counted twice.
    const percent = Math.min(100, Math.round((100 * sumOf(busy, "crossShard")) / sumOf(busy, "requests")));
    return advise(
      `Recently, ${percent}% of the requests used keys in several shards. Such requests are faster with one shard, or if keys that are used together have the same hash tag.`,
    );
  }
  const isLoaded = hasConsecutive(minutes.filter(({ requests }) => requests >= LOADED_REQUESTS));
  // Near the threshold, the recommendation could soon change back.
  const isClear = share !== undefined && (share < MULTI_SLOT_SHARE_MAX / 2 || share > MULTI_SLOT_SHARE_MAX * 2);
  const canSpread = stayingNodesOf(map).length >= 2 * membershipOf(map).copies;
  if (dataBytes <= current * SHARD_BYTES_MAX && !(isLoaded && isClear && canSpread)) return [];
  return advise(`The recommended number of shards is ${shards}, and the cluster has ${current}. ${reason}`);
}

const hasConsecutive = (minutes: readonly MinuteCounts[]): boolean =>
  minutes.some(({ endMs }) => minutes.some((next) => next.endMs === endMs + MINUTE_MS));

/**
 * Sums the minutes that every node has reported. The coordinator counts the requests of other nodes' clients, so the
 * share would be wrong if a node were missing.
 */
function clusterMinutes({ nodes }: ClusterMap, reports: Reports): MinuteCounts[] {
  const byNode = [...nodes.keys()].map((node) => reports.get(node)?.minutes ?? []);
  return (byNode[0] ?? []).flatMap(({ endMs }) => {
    const counts = byNode.flatMap((minutes) => minutes.find((minute) => minute.endMs === endMs) ?? []);
    if (counts.length < nodes.size) return [];
    return {
      endMs,
      requests: sumOf(counts, "requests"),
      crossShard: sumOf(counts, "crossShard"),
      multiSlot: sumOf(counts, "multiSlot"),
      joined: sumOf(counts, "joined"),
      splittableRounds: sumOf(counts, "splittableRounds"),
      proxiedCommands: sumOf(counts, "proxiedCommands"),
      directCommands: sumOf(counts, "directCommands"),
    };
  });
}

const sumOf = (minutes: readonly MinuteCounts[], field: keyof MinuteCounts): number =>
  minutes.reduce((sum, minute) => sum + (minute[field] ?? 0), 0);
