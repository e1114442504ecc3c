/** Validates a cluster map that has been parsed from JSON. A node that saved an invalid map could not start again. */

import { isLsn, SLOT_COUNT, type SlotRange } from "../../base/index.ts";
import { MISMATCH_OUTCOMES } from "./comparison.ts";
import { type Check, isCount, isText, listOf, objectWith, optional } from "./json.ts";
import { areAssignments, firstLayoutOf, layoutOf } from "./layout.ts";
import { isMembership } from "./membership.ts";
import { isOtherSite } from "./other-site.ts";
import { areStoredParameters } from "./parameters.ts";
import { isPeerSecret } from "./peer-secret.ts";
import { areSettings } from "./settings.ts";
import type { ClusterMap, ShardInfo } from "./types.ts";
import { isUserList } from "./users.ts";

const hasBounds = objectWith({ from: isCount, to: isCount });
const isRange: Check = (value) =>
  hasBounds(value) && (value as SlotRange).from <= (value as SlotRange).to && (value as SlotRange).to < SLOT_COUNT;
const areReplicas = listOf(objectWith({ replica: isCount, node: isText }));
const areShards = listOf(
  objectWith({
    group: (group) => isCount(group) && group !== 0,
    slots: listOf(isRange),
    replicas: areReplicas,
    epoch: isCount,
    creation: optional(objectWith({ version: isCount, voters: listOf(isCount), level: isCount })),
  }),
);

export const areSkips: Check = listOf(
  objectWith({
    id: isCount,
    group: isCount,
    lsn: isLsn,
    state: (state) => state === "fencing" || state === "decided" || state === "refused",
    kept: listOf(objectWith({ replica: isCount, lastIndex: isCount })),
    fenced: listOf(isCount),
    reason: optional(isText),
  }),
);

export const isComparisonRecord: Check = objectWith({
  request: isCount,
  mismatches: listOf(
    objectWith({
      id: isCount,
      dropped: optional(isCount),
      group: isCount,
      atMs: isCount,
      outcome: (outcome) => MISMATCH_OUTCOMES.some((known) => known === outcome),
      nodes: listOf(isText),
      rows: listOf(isText),
      file: optional(isText),
    }),
  ),
});

/** The checks of the fields, by the name that an error gives them. */
const PARTS: Readonly<Record<string, Check>> = {
  "a version": objectWith({ version: isCount }),
  nodes: objectWith({
    nodes: listOf(objectWith({ id: isText, name: isText, addresses: objectWith({ host: isText, peerPort: isCount }) })),
  }),
  shards: objectWith({
    metaReplicas: areReplicas,
    shards: areShards,
    slotlessShards: optional(areShards),
    coordinator: optional(isCount),
    lastRemoval: optional(objectWith({ lastGroup: isCount, lastReplica: isCount, membershipVersion: isCount })),
  }),
  slots: objectWith({
    layout: optional((layout) => areAssignments(layout) && listOf(objectWith({ epoch: isCount }))(layout)),
    firstLayout: optional(areAssignments),
    reshard: optional(objectWith({ target: areAssignments })),
  }),
  users: objectWith({ users: optional(objectWith({ version: Number.isSafeInteger, list: isUserList })) }),
  members: objectWith({ membership: optional(isMembership) }),
  "a secret": objectWith({ peerSecret: optional(isPeerSecret) }),
  mismatches: objectWith({ comparison: optional(isComparisonRecord) }),
  "a demotion": objectWith({ demotedAt: optional(isCount), otherSite: optional(isOtherSite) }),
  settings: objectWith({ settings: optional(areSettings), parameters: optional(areStoredParameters) }),
  "skipped commands": objectWith({ skips: optional(areSkips) }),
  "a recovery": objectWith({
    recovery: optional(
      objectWith({
        number: (number) => isCount(number) && number !== 0,
        version: isCount,
        term: isCount,
        lost: listOf(isText),
        forced: listOf(isCount),
        recreated: listOf(isCount),
        isRunning: (flag) => typeof flag === "boolean",
        emptied: listOf(isRange),
      }),
    ),
  }),
};

/** Returns the name of the first part that is invalid, or undefined. */
export function invalidPartOf(plain: Omit<ClusterMap, "nodes">): string | undefined {
  const malformed = Object.keys(PARTS).find((name) => !(PARTS[name] as Check)(plain));
  if (malformed !== undefined) return malformed;
  const { shards, slotlessShards = [], coordinator, layout, recovery, version } = plain;
  const groups = new Set([...shards, ...slotlessShards].map(({ group }) => group));
  const hasCoordinator = slotlessShards.some(({ group }) => group === coordinator);
  if (groups.size < shards.length + slotlessShards.length || (coordinator !== undefined && !hasCoordinator))
    return "shards";
  if (recovery !== undefined && (recovery.version > version || !hasCoordinator)) return "a recovery";
  // Moves and recoveries look up the owner of every slot. The map of a node that has not joined yet has no owners.
  if (layout === undefined && recovery === undefined) return undefined;
  const isComplete = [slotsOf(shards), firstLayoutOf(plain), layoutOf(plain)].every(coversAllSlots);
  return isComplete && layoutOf(plain).every(({ group }) => groups.has(group)) ? undefined : "slots";
}

const slotsOf = (shards: readonly ShardInfo[]): SlotRange[] => shards.flatMap(({ slots }) => slots);

/** True if each slot is in exactly one range. */
function coversAllSlots(ranges: readonly SlotRange[]): boolean {
  const sorted = [...ranges].sort((one, other) => one.from - other.from);
  return (
    sorted.every(({ from }, at) => from === (sorted[at - 1]?.to ?? -1) + 1) && sorted.at(-1)?.to === SLOT_COUNT - 1
  );
}
