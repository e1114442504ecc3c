import { type GroupId, META_GROUP, utf8, utf8Bytes } from "sherd/core/base";
import { MAP_CONFLICT, type MembersChange } from "sherd/core/cluster";
import { decodeMessage, encodeAnswer, encodeMembers, MessageTag } from "sherd/core/messages";
import { decodeConfChange, type Entry, EntryKind, encodeConfChange } from "sherd/core/raft";
import { replaceMethods, type Sabotage } from "../node/index.ts";
import type { Bug } from "./bug.ts";

/** Under which `SavedMap` keeps the map. */
const MAP_FILE = "map";

/** The node starts from a map that names its own replicas as removed, as one would that takes absence for removal. */
const replicasCleared: Sabotage = {
  disk: (disk) =>
    replaceMethods(disk, {
      readFile(path) {
        const bytes = disk.readFile(path);
        if (path !== MAP_FILE || bytes === undefined) return bytes;
        const map = JSON.parse(utf8(bytes)) as {
          readonly shards: readonly { readonly replicas: readonly { readonly replica: number }[] }[];
          readonly membership: { readonly removed: readonly number[] };
        };
        const living = map.shards.flatMap(({ replicas }) => replicas.map(({ replica }) => replica));
        const membership = { ...map.membership, removed: [...map.membership.removed, ...living] };
        return utf8Bytes(JSON.stringify({ ...map, membership }));
      },
    }),
};

/** The map is not kept: the node starts from its first plan. */
const mapForgotten: Sabotage = {
  disk: (disk) =>
    replaceMethods(disk, {
      readFile: (path) => (path === MAP_FILE ? undefined : disk.readFile(path)),
    }),
};

/** A removed replica is still counted among those that vote: the core is never told that it left. */
const removedVotes: Sabotage = {
  raft: (core) =>
    replaceMethods(core, {
      applyConfChange(group, entry) {
        const { changes = [], transition } = decodeConfChange(entry.data) ?? {};
        const left = changes.filter(({ kind }) => kind !== "remove");
        // An empty change leaves a joint configuration, and is nothing elsewhere.
        const data = left.length === 0 ? new Uint8Array(0) : encodeConfChange(left, transition);
        core.applyConfChange(group, { ...entry, data });
      },
    }),
};

/** A node does not say that rows of its replicas are damaged. */
const damageHidden: Sabotage = {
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

/** In what leaders say of their groups, learners stand among the voters: the controller takes old members out that are still needed. */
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

/** All replicas of the meta group take the change for another one, which must not be longer. */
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

/** The length stands before the text in the entry, so blanks fill it up. */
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

/** The counter of replicas stands still: ids are given twice. */
const idReused: Sabotage = changesAltered(({ membership, ...change }) => ({
  ...change,
  membership: { ...membership, nextReplica: membership.nextReplica - 1 },
}));

/** The wish is taken for the truth: replicas that are to leave are dropped from the map at once, while their groups count on their votes. */
const wishTaken: Sabotage = changesAltered((change) => {
  const gone = new Set(change.membership.leaving.map(({ node }) => node));
  const placements = change.placements.map(({ group, replicas }) => ({
    group,
    replicas: replicas.filter(({ node, leaves }) => leaves === undefined && !gone.has(node)),
  }));
  return { ...change, placements };
});

/** A damaged replica is never told to leave: it keeps its place, and its group is one failure from the end for ever. */
const damagedKept: Sabotage = changesAltered((change) => ({
  ...change,
  placements: change.placements.map(({ group, replicas }) => ({
    group,
    replicas: replicas.map((one) => (one.damaged ? { replica: one.replica, node: one.node } : one)),
  })),
}));

/** Membership entries that were queued when the Raft core accepted a snapshot are applied all the same. */
const staleMembership: Sabotage = {
  raft(core) {
    const queued = new Map<GroupId, Entry[]>();
    return replaceMethods(core, {
      open(start) {
        queued.delete(start.group);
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
              const changes = entries.filter(({ kind }) => kind !== EntryKind.normal);
              queued.set(group, [...(queued.get(group) ?? []), ...changes]);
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

/** A node whose change lost against a competing one is told that it took effect. */
const conflictAcknowledged: Sabotage = {
  links: (links) =>
    replaceMethods(links, {
      send(to, bytes, ...rest) {
        const message = bytes[0] === MessageTag.answer ? decodeMessage(bytes) : undefined;
        const answer = message?.tag === MessageTag.answer ? message.answer : undefined;
        if (answer?.reply?.type !== "error" || answer.reply.kind !== MAP_CONFLICT)
          return links.send(to, bytes, ...rest);
        links.send(to, encodeAnswer({ ...answer, reply: { type: "integer", value: Number(answer.reply.text) } }));
      },
    }),
};

export const memberBugs: readonly Bug[] = [
  {
    name: "replicas-cleared",
    what: "a node clears replicas that its group still counts on, and makes them anew under their ids",
    make: () => replicasCleared,
    profile: "members",
    foundBySeed: 1n,
  },
  {
    name: "map-forgotten",
    what: "a node starts from the first plan, and not from the newest map that it knew",
    make: () => mapForgotten,
    profile: "members",
    foundBySeed: 3n,
  },
  {
    name: "damage-hidden",
    what: "a node does not say that rows of its replicas are damaged",
    make: () => damageHidden,
    profile: "disk",
    foundBySeed: 8n,
  },
  {
    name: "damaged-kept",
    what: "a damaged replica keeps its place",
    make: () => damagedKept,
    profile: "members",
    foundBySeed: 13n,
  },
  {
    name: "removed-votes",
    what: "a removed replica is still counted among those that vote",
    make: () => removedVotes,
    profile: "members",
    foundBySeed: 4n,
  },
  {
    name: "learner-counted",
    what: "a learner is counted as a voter",
    make: () => learnerCounted,
    profile: "members",
    foundBySeed: 1n,
  },
  {
    name: "replica-id-reused",
    what: "a new replica gets the id of another one",
    make: () => idReused,
    profile: "members",
    foundBySeed: 1n,
  },
  {
    name: "wish-taken",
    what: "what the map wants of a group is taken for the members that it has",
    make: () => wishTaken,
    profile: "members",
    foundBySeed: 3n,
  },
  {
    name: "stale-membership",
    what: "a queued membership entry is applied on top of a newer snapshot",
    make: () => staleMembership,
    profile: "stragglers",
    foundBySeed: 3n,
  },
  {
    name: "conflict-acknowledged",
    what: "a change of members that lost against a competing one is acknowledged",
    make: () => conflictAcknowledged,
    profile: "default",
    foundBySeed: 1n,
  },
];
