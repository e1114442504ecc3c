import { networkFindingOf } from "../network-health/index.ts";
import type { NodeObservations, Problem } from "./model.ts";

/** This node's verdict that its links should keep it from leading. */
export function networkHealthProblems({ networkHealth: { state } }: NodeObservations): Problem[] {
  return state === "ok" ? [] : [{ kind: `network-${state}`, unready: false, text: networkFindingOf(state) }];
}
