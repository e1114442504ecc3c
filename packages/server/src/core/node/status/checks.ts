/** The status of the comparison of replicas. */

import {
  type ClusterMap,
  comparisonOf,
  describeMismatch,
  POSSIBLE_SPLIT_ADVICE,
} from "../../replication/cluster/index.ts";
import { nodeNamesOf } from "../../replication/comparison/index.ts";
import type { Replica } from "../../replication/replica/index.ts";
import type { CheckStatus, Problem } from "./model.ts";

export function checkStatusOf(map: ClusterMap, { group, stateMachine }: Replica): CheckStatus | undefined {
  if (stateMachine.comparison === undefined) return undefined;
  const { next, request, rows, missed, completeAtMs } = stateMachine.comparison.progress;
  const lastCompleteAtMs = completeAtMs === 0 ? undefined : completeAtMs;
  return { isRunning: next !== undefined, request, rows, missed: nodeNamesOf(map, group, missed), lastCompleteAtMs };
}

export function lastCheckAgeOf(replicas: Iterable<Replica>, nowMs: number): number | undefined {
  const times = [...replicas].flatMap(({ stateMachine }) => stateMachine.comparison?.progress.completeAtMs ?? []);
  return times.length === 0 || times.includes(0) ? undefined : Math.max(0, nowMs - Math.min(...times));
}

export function mismatchProblems(map: ClusterMap): Problem[] {
  const texts = comparisonOf(map).mismatches.map((one) => {
    const advice = one.mayBeSplit === true ? `, and ${POSSIBLE_SPLIT_ADVICE}` : "";
    return `${describeMismatch(one)}; see \`sherd cluster verify --list\`${advice}`;
  });
  return [...new Set(texts)].map((text) => ({ kind: "replica-mismatch", unready: false, text }));
}
