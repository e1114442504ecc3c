import { type GroupId, META_GROUP, utf8, utf8Bytes } from "sherd/core/base";
import { decodeConfChange, type Entry, EntryKind, encodeConfChange } from "sherd/core/raft";
import { MAP_CONFLICT, type MembersChange } from "sherd/core/replication/cluster";
import { decodeMessage, encodeForwardReply, encodeMembers, MessageTag } from "sherd/core/replication/messages";
import { replaceMethods, type Sabotage } from "../node/index.ts";
import type { Bug } from "./bug.ts";
import { comparisonBugs } from "./comparison-bugs.ts";
import { mapEditBugs } from "./map-edit-bugs.ts";
import { oldCopyBugs } from "./old-copy-bugs.ts";
import { recoveryBugs } from "./recovery-bugs.ts";
import { secretBugs } from "./secret-bugs.ts";
import { FREQUENT_RESTARTS } from "./timings.ts";

/** The name of the file in which `SavedMap` stores the cluster map. */
const MAP_FILE = "map";

/** The node starts from a map that lists its own replicas as removed, as if it mistook absence for removal. */
const replicasCleared: Sabotage = {
  disk: (disk) =>
    replaceMethods(disk, {
      readFile(path) {
        const bytes = disk.readFile(path);
        if (path !== MAP_FILE || bytes === undefined) return bytes;
        const map = JSON.parse(utf8(bytes)) as {
          readonly shards: readonly { readonly replicas: readonly { readonly replica: number }[] }[];
          readonly membership?: { readonly removed: readonly number[] };
        };
        if (map.membership === undefined) return bytes;
        const living = map.shards.flatMap(({ replicas }) => replicas.map(({ replica }) => replica));
        const membership = { ...map.membership, removed: [...map.membership.removed, ...living] };
        return utf8Bytes(JSON.stringify({ ...map, membership }));
      },
    }),
};

/** The cluster map is not persisted, so the node restarts from the bootstrap plan. */
const mapForgotten: Sabotage = {
  disk: (disk) =>
    replaceMethods(disk, {
      readFile: (path) => (path === MAP_FILE ? undefined : disk.readFile(path)),
    }),
};

/** A removed replica still counts as a voter, because the Raft core is never told of the removal. */
const removedVotes: Sabotage = {
  raft: (core) =>
    replaceMethods(core, {
      applyConfChange(group, entry) {
        const { changes = [], transition } = decodeConfChange(entry.data) ?? {};
        const left = changes.filter(({ kind }) => kind !== "remove");
        // An empty change exits a joint configuration, and is a no-op otherwise.
        const data = left.length === 0 ? new Uint8Array(0) : encodeConfChange(left, transition);
        core.applyConfChange(group, { ...entry, data });
      },
    }),
};

/** A node does not report that its replicas have corrupt rows. */
const corruptionHidden: Sabotage = {
  links: (links) =>
    replaceMethods(links, {
      send(to, bytes) {
        const message = decodeMessage(bytes);
        if (message.tag !== MessageTag.members) return links.send(to, bytes);
        const { damaged: _damaged, ...said } = message.members;
        links.send(to, encodeMembers(said));
      },
    }),
};

/** Leaders report learners as voters, so the controller removes old members that are still needed. */
const learnerCounted: Sabotage = {
  links: (links) =>
    replaceMethods(links, {
      send(to, bytes, queuedBytesMax) {
        const message = bytes[0] === MessageTag.members ? decodeMessage(bytes) : undefined;
        if (message?.tag !== MessageTag.members) return links.send(to, bytes, queuedBytesMax);
        const reports = message.members.reports?.map((report) => ({
          ...report,
          voters: [...report.voters, ...report.learners],
          learners: [],
        }));
        links.send(to, encodeMembers({ ...message.members, ...(reports && { reports }) }), queuedBytesMax);
      },
    }),
};

/** Alters each membership change identically on all replicas of the meta group. The result must not be longer. */
const changesAltered = (alter: (change: MembersChange) => MembersChange): Sabotage => ({
  raft: (core) =>
    replaceMethods(core, {
      exec: (events) =>
        core.exec(
          replaceMethods(events, {
            onCommitted(group, entries) {
              const altered = group === META_GROUP ? entries.map((entry) => withChange(entry, alter)) : entries;
              events.onCommitted(group, altered);
            },
          }),
        ),
    }),
});

const CHANGE_BEGINS = '{"expected":';

/**
 * Rewrites the change in an entry. The JSON text has a length prefix, so it is padded with spaces to its old length.
 */
function withChange(entry: Entry, alter: (change: MembersChange) => MembersChange): Entry {
  const text = Buffer.from(entry.data).toString("latin1");
  const from = text.indexOf(`${CHANGE_BEGINS}`);
  if (from < 0 || !text.includes('"placements":', from)) return entry;
  let to = from;
  let depth = 0;
  do {
    if (text[to] === "{") depth += 1;
    if (text[to] === "}") depth -= 1;
    to += 1;
  } while (depth > 0);
  const altered = JSON.stringify(alter(JSON.parse(text.slice(from, to)) as MembersChange)).padEnd(to - from);
  const data = new Uint8Array(Buffer.from(text.slice(0, from) + altered + text.slice(to), "latin1"));
  return { ...entry, data };
}

/** The replica id counter does not advance, so ids are allocated twice. */
const idReused: Sabotage = changesAltered(({ membership, ...change }) => ({
  ...change,
  membership: { ...membership, nextReplica: membership.nextReplica - 1 },
}));

/**
 * The desired placement is treated as the actual one: leaving replicas are dropped from the map at once, while their
 * groups still need their votes.
 */
const voterDroppedEarly: Sabotage = changesAltered((change) => {
  const gone = new Set(change.membership.leaving.map(({ node }) => node));
  const placements = change.placements.map(({ group, replicas }) => ({
    group,
    replicas: replicas.filter(({ node, leaves }) => leaves === undefined && !gone.has(node)),
  }));
  return { ...change, placements };
});

/** A corrupt replica is never replaced, so its group permanently stays one failure away from losing its quorum. */
const corruptReplicaKept: Sabotage = changesAltered((change) => ({
  ...change,
  placements: change.placements.map(({ group, replicas }) => ({
    group,
    replicas: replicas.map((one) => (one.damaged ? { replica: one.replica, node: one.node } : one)),
  })),
}));

/** Membership entries that were queued when the Raft core accepted a snapshot are still applied afterwards. */
function staleMembership(): Sabotage {
  const changesOf = (entries: readonly Entry[]): Entry[] => entries.filter(({ kind }) => kind !== EntryKind.normal);
  // A start queues its committed entries straight from the WAL. It reads them just before it opens the group.
  let readAtStart: Entry[] = [];
  return {
    log: (log) =>
      replaceMethods(log, {
        readNow(group, from, ...rest) {
          const entries = log.readNow(group, from, ...rest);
          readAtStart = [...readAtStart.filter(({ index }) => index < from), ...changesOf(entries)];
          return entries;
        },
      }),
    raft(core) {
      const queued = new Map<GroupId, Entry[]>();
      return replaceMethods(core, {
        open(start) {
          const isQueued = ({ index }: Entry): boolean => index > start.applied && index <= start.hardState.commit;
          queued.set(start.group, readAtStart.splice(0).filter(isQueued));
          core.open(start);
        },
        applyConfChange(group, entry) {
          queued.get(group)?.shift();
          core.applyConfChange(group, entry);
        },
        exec: (events) =>
          core.exec(
            replaceMethods(events, {
              onCommitted(group, entries) {
                queued.set(group, [...(queued.get(group) ?? []), ...changesOf(entries)]);
                events.onCommitted(group, entries);
              },
              onReady(ready) {
                events.onReady(ready);
                if (ready.snapshot === undefined) return;
                for (const entry of queued.get(ready.group)?.splice(0) ?? []) core.applyConfChange(ready.group, entry);
              },
            }),
          ),
      });
    },
  };
}

/** A membership change that lost against a competing one is reported as successful. */
const conflictAcknowledged: Sabotage = {
  links: (links) =>
    replaceMethods(links, {
      send(to, bytes, ...rest) {
        const message = bytes[0] === MessageTag.forwardReply ? decodeMessage(bytes) : undefined;
        const answer = message?.tag === MessageTag.forwardReply ? message.reply : undefined;
        if (answer?.reply?.type !== "error" || answer.reply.kind !== MAP_CONFLICT)
          return links.send(to, bytes, ...rest);
        links.send(to, encodeForwardReply({ ...answer, reply: { type: "integer", value: Number(answer.reply.text) } }));
      },
    }),
};

export const memberBugs: readonly Bug[] = [
  ...mapEditBugs,
  {
    name: "replicas-cleared",
    what: "a node deletes replicas that their groups still need, and recreates them under the same ids",
    make: () => replicasCleared,
    profile: "members",
    // A recreated replica has also forgotten its vote and its log.
    profileChanges: { ...FREQUENT_RESTARTS, rivals: true },
    breaks: [
      "replicas converge to the planned placement",
      "at most one leader per term",
      "committed entries match",
      { error: "SHERD_DATA_OLDER_COPY" },
    ],
  },
  {
    name: "map-forgotten",
    what: "a node restarts from the bootstrap plan instead of its newest cluster map",
    make: () => mapForgotten,
    profile: "members",
    breaks: { error: "SHERD_STORE_DAMAGED" },
  },
  {
    name: "corruption-hidden",
    what: "a node does not report that its replicas have corrupt rows",
    make: () => corruptionHidden,
    profile: "members",
    breaks: ["corrupt replicas are rebuilt", "replicas converge to the planned placement"],
  },
  {
    name: "corrupt-replica-kept",
    what: "a corrupt replica is never replaced",
    make: () => corruptReplicaKept,
    profile: "members",
    breaks: "replicas converge to the planned placement",
  },
  {
    name: "removed-votes",
    what: "a removed replica still counts as a voter",
    make: () => removedVotes,
    profile: "members",
    breaks: "replicas converge to the planned placement",
  },
  {
    name: "learner-counted",
    what: "a learner is counted as a voter",
    make: () => learnerCounted,
    profile: "members",
    breaks: "replicas converge to the planned placement",
  },
  {
    name: "replica-id-reused",
    what: "a new replica gets the id of another one",
    make: () => idReused,
    profile: "members",
    breaks: "every slot has exactly one owner",
  },
  {
    name: "voter-dropped-early",
    what: "a group's desired placement is treated as its actual membership",
    make: () => voterDroppedEarly,
    profile: "members",
    breaks: "replicas converge to the planned placement",
  },
  {
    name: "stale-membership",
    what: "a queued membership entry is applied on top of a newer snapshot",
    make: staleMembership,
    profile: "stragglers",
    breaks: "the Raft core and the store have the same configuration",
  },
  {
    name: "conflict-acknowledged",
    what: "a membership change that lost against a competing one is acknowledged",
    make: () => conflictAcknowledged,
    profile: "default",
    breaks: "an acknowledged membership change is not lost",
  },
  ...recoveryBugs,
  ...oldCopyBugs,
  ...secretBugs,
  ...comparisonBugs,
];
