import type { CauseKind, Place } from "@sherd/sim/evidence";
import type { Fault } from "./schedule.ts";

/** Returns what is wrong while the fault lasts. The time for which a node is down is observed instead. */
export function causesOf(fault: Fault, nodes: readonly string[]): (readonly [CauseKind, Place])[] {
  if (fault.kind === "restart-all") return [];
  const host = fault.node;
  switch (fault.kind) {
    case "kill":
    case "addresses":
      return [];
    case "pause":
      return [["paused", { host }]];
    case "disk":
      return [["disk full", { host }]];
    // These two also affect the node's clients, so their place is the whole host.
    case "unplug":
      return [["link cut", { host }]];
    case "slow":
      return [["link slow", { host }]];
    case "one-way":
      return [["link cut", { host, to: fault.to }]];
    case "cut-off":
      return nodes.filter((to) => to !== host).map((to) => ["link cut", { host, to }]);
  }
}
