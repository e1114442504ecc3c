import { LEVEL_NEWEST } from "sherd/core/base";
import { LARGE_REPLY_LIMITS } from "sherd/core/execution/admission";
import { CLIENT_SESSION_LIMITS } from "sherd/core/execution/state-machine";
import type { Handover, Handovers } from "../checkers/index.ts";
import type { CauseKind, Source } from "../evidence/index.ts";
import type { SimHost, Sizes } from "../node/index.ts";

/** The state of a node that is no fault, but can explain an error. */
export function stateSource(simHost: SimHost): Source {
  const { name: host } = simHost;
  const termsLed = new Map<number, number>();
  const termsSeen = new Map<number, number>();
  return (report) => {
    const { node, releaseLevel } = simHost;
    if (releaseLevel < LEVEL_NEWEST) report("level not raised", { host });
    if (node === undefined) return;
    if (node.requestLimits.level < LEVEL_NEWEST) report("level not raised", { host });
    if (node.map.reshard !== undefined) report("slots moving", { host });
    if (node.components.dataSize.isFull) report("ceiling exceeded", { host });
    for (const { group, leads, term, stateMachine } of node.replicas()) {
      if (stateMachine.level < LEVEL_NEWEST) report("level not raised", { host });
      if (term > (termsSeen.get(group) ?? term)) report("term raised", { host, group });
      termsSeen.set(group, term);
      if (!leads) continue;
      if (termsLed.get(group) !== term) report("elected", { host, group });
      termsLed.set(group, term);
    }
  };
}

/** A handover lasts from its commit until a leader of the source has applied it, because that serves reads until then. */
export function handoverSource(hosts: readonly SimHost[], { all }: Handovers): Source {
  let seen = 0;
  let pending: readonly Handover[] = [];
  const isApplied = ({ source, range: { from: slot } }: Handover): boolean =>
    hosts.some(({ node }) => {
      const replica = node?.replicaOf(source);
      const owned = replica?.stateMachine.slotSource?.ownership.report.owned;
      return replica?.leads === true && owned?.some(({ from, to }) => from <= slot && slot <= to) === false;
    });
  return (report) => {
    const next = all.slice(seen);
    seen = all.length;
    for (const { range } of [...pending, ...next]) report("slots handed over", { slots: range });
    // The coordinator moves one range at a time.
    pending = [...pending, ...next].slice(-1).filter((handover) => !isApplied(handover));
  };
}

/** The limits that a run has lowered. Every run has a small limit for scripts. */
export function smallLimitsOf(sizes: Sizes): CauseKind[] {
  const { clientSessions = CLIENT_SESSION_LIMITS, replies = LARGE_REPLY_LIMITS } = sizes;
  const limits: readonly (readonly [CauseKind, boolean])[] = [
    ["small session limits", clientSessions !== CLIENT_SESSION_LIMITS],
    ["small room for replies", sizes.replyRoom !== undefined],
    ["small reply limits", replies !== LARGE_REPLY_LIMITS],
    ["small command limits", sizes.command !== undefined],
    ["small pipeline limit", sizes.escalatedPipelinesMax !== undefined],
    ["small script limit", true],
  ];
  return limits.filter(([, isSmall]) => isSmall).map(([kind]) => kind);
}
