import { type ClusterMap, pipelineOrderOf } from "../core/replication/cluster/index.ts";
import { MINUTE_MS, type MinuteCounts } from "../core/service/console/index.ts";
import type { Advice } from "./types.ts";

/** A minute counts if the requests that have joined others reach both this number and this share of all requests. */
const JOINED_REQUESTS = 6_000;
const JOINED_SHARE = 0.1;
/** It also counts if connections have waited this often instead of joining. Each wait delays many requests. */
const SATURATED_STALLS = 600;

const SLOT_ORDER: Advice = {
  kind: "slot-order",
  text: "Recently, many requests were held up by cross-shard requests on their connections. Send those on a second connection, or order them only with requests for the same hash slots.",
  command: "CONFIG SET ordered-pipelines slot",
  manual: "docs/guide/guarantees.md#transactions-on-a-shared-connection",
};

export function pipelineAdviceFor(
  map: ClusterMap,
  reports: Iterable<{ readonly minutes?: readonly MinuteCounts[] | undefined }>,
): Advice[] {
  const minutes = [...reports].flatMap((report) => report.minutes ?? []);
  return needsSlotOrder(map, minutes) ? [SLOT_ORDER] : [];
}

/** Whether two consecutive minutes count. `minutes` has those of all nodes. */
function needsSlotOrder(map: ClusterMap, minutes: readonly MinuteCounts[]): boolean {
  // An operator who has chosen `yes` needs more order, not less.
  if (pipelineOrderOf(map) !== false) return false;
  const counts = (endMs: number): boolean => {
    const sum = (field: keyof MinuteCounts): number =>
      minutes.reduce((total, minute) => total + (minute.endMs === endMs ? (minute[field] ?? 0) : 0), 0);
    return (
      sum("joined") >= Math.max(JOINED_REQUESTS, JOINED_SHARE * sum("requests")) ||
      sum("saturatedStalls") >= SATURATED_STALLS
    );
  };
  return [...new Set(minutes.map(({ endMs }) => endMs))].some((endMs) => counts(endMs) && counts(endMs + MINUTE_MS));
}
