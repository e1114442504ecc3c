// Delays and operator actions that lead a run to a rare case.

import { LEVEL_NEWEST, NO_REPLICA } from "sherd/core/base";
import { errorReply } from "sherd/core/execution/commands";
import { DESCRIBE_SHARD, REASSIGN_SLOTS } from "sherd/core/execution/state-machine";
import { decodeTransfer } from "sherd/core/replication/replica";
import { patched } from "../bugs/index.ts";
import { FAULT_FREE_REPLY_MS_MAX } from "../checkers/index.ts";
import { isAboutSnapshotLease, replaceMethods, type Sabotage, SimHost } from "../node/index.ts";
import { ClientConnection, encode } from "../workload/index.ts";

/** Within this time, a client with a session is likely to connect to the node. */
const CREATION_WAIT_MS = 5_000;
const LATE_NODE = "n2";
const TRANSFER_EVERY_MS = 400;
/** Replies must be as prompt as without faults, so a request needs time to finish between two transfers. */
const TRANSFER_GAP_MS_MIN = FAULT_FREE_REPLY_MS_MAX / 2;
const LOST_CHUNKS = 3;
const LOST_REPAIR_REPLIES = 4;
const TRANSFERS = 10;
/** If no client has closed a snapshot by this time, the upgrade goes on without one. */
const UPGRADE_WAIT_MS = 30_000;
const CLOSE_DELAY_MS_MAX = 2_000;
const FLUSHES = 40;
const FLUSH_EVERY_MS = 100;
/** Only fuzzing clients use this database, and they expect nothing of it. */
const FLUSHED_DATABASE = "3";
/** An append of this size does not fit into a small frame. */
const LARGE_APPEND_BYTES = 64 * 1024;

/** One node's replica of the coordinator's group is created only when that node has forwarded a session's write. */
export function lateReplica(): Sabotage {
  const held: (() => void)[] = [];
  let mustHold = (): boolean => false;
  const release = (): void => {
    mustHold = () => false;
    for (const done of held.splice(0)) done();
  };
  return {
    store(store, { process }) {
      if (process.name !== LATE_NODE) return store;
      return replaceMethods(store, {
        flushToTables: (done) => store.flushToTables(() => (mustHold() ? void held.push(done) : done())),
      });
    },
    node(node, { world, process }) {
      if (process.name !== LATE_NODE) return node;
      const { routing, hints } = node.components;
      const route = routing.route.bind(routing);
      mustHold = () => node.map.coordinator !== undefined;
      world.after(CREATION_WAIT_MS, () => process.run(release));
      routing.route = (group, request, args) => {
        route(group, request, args);
        const isForwarded = node.replicaOf(group) === undefined && hints.leaderOf(group) !== undefined;
        if (!isForwarded || request.sessionHeader === undefined) return;
        world.after(0, () => {
          process.run(release);
          if (node.replicaOf(group)?.leader === NO_REPLICA)
            world.coverage.count("new replica: a session's write is in flight");
        });
      };
      return node;
    },
  };
}

/** The nodes learn late of the first map that has a coordinator. */
export const lateCoordinator = (): Sabotage => ({
  node(node, { world, process }) {
    const { map } = node.components;
    const update = map.update.bind(map);
    map.update = (newer) => {
      if (newer.coordinator === map.current.coordinator) update(newer);
      else world.after(FAULT_FREE_REPLY_MS_MAX, () => process.run(() => update(newer)));
    };
    return node;
  },
});

/** The coordinator's leadership is passed on again and again during the first seconds. */
export function frequentTransfers(): Sabotage {
  let nextMs = 0;
  return {
    node(node, { world, process }) {
      const transfer = (): void => {
        const replica = [...node.replicas()].find(({ group, leads }) => leads && group === node.map.coordinator);
        if (replica === undefined || world.nowMs < nextMs) return;
        nextMs = world.nowMs + TRANSFER_GAP_MS_MIN;
        const heir = node.raft.progress(replica.group).find(({ peer }) => peer !== replica.id);
        if (heir !== undefined) node.raft.transferLeader(replica.group, heir.peer);
        node.env.requestIteration();
      };
      for (let at = 1; at <= TRANSFERS; at += 1) world.after(at * TRANSFER_EVERY_MS, () => process.run(transfer));
      return node;
    },
  };
}

/** The upgrade is finished just when a client closes a snapshot, and that request waits for the coordinator's new level. */
export function upgradeDuringSnapshot(): Sabotage {
  let isFinished = false;
  return {
    node(node, { world, process }) {
      const { routing, upgrade } = node.components;
      if (upgrade.levels.newest !== LEVEL_NEWEST) return node;
      const [finish, route] = [node.finishUpgrade.bind(node), routing.route.bind(routing)];
      node.finishUpgrade = (without) =>
        isFinished || world.nowMs > UPGRADE_WAIT_MS ? finish(without) : "no snapshot is being closed";
      routing.route = (group, request, args) => {
        if (isFinished || !isAboutSnapshotLease(request, args) || finish([]) !== undefined)
          return route(group, request, args);
        isFinished = true;
        const untilMs = world.nowMs + CLOSE_DELAY_MS_MAX;
        const poll = (): void => {
          if (upgrade.isBehindCoordinator(group) || world.nowMs > untilMs) routing.route(group, request, args);
          else world.after(0.5, () => process.run(poll));
        };
        poll();
      };
      return node;
    },
  };
}

/** A host loses power once, after its store has installed a snapshot and before its WAL has recorded that. */
export function crashAfterInstall(): Sabotage {
  let hasCrashed = false;
  return {
    node(node, { process }) {
      const { store } = node.components.host;
      const receive = store.receiveSnapshot.bind(store);
      const crash = (): void => {
        if (!hasCrashed) process.crashAtRequest(1, "power", "disk write");
        hasCrashed = true;
      };
      store.receiveSnapshot = (old, id, done) =>
        receive(old, id, (incoming) => {
          const commit = incoming.commit.bind(incoming);
          incoming.commit = (committed) =>
            commit(() => {
              crash();
              committed();
            });
          done(incoming);
        });
      return node;
    },
  };
}

/** The first chunks of snapshots are lost. A small snapshot has only one, so its end is the next to arrive. */
export function lostChunks(): Sabotage {
  let left = LOST_CHUNKS;
  return {
    node(node) {
      const { host } = node.components;
      const send = host.sendTransfer.bind(host);
      host.sendTransfer = (group, to, bytes) => {
        if (left > 0 && decodeTransfer(bytes).type === "chunk") left -= 1;
        else send(group, to, bytes);
      };
      return node;
    },
  };
}

/** Some requests of a recovery's repair take effect, but the coordinator does not learn their outcome. */
export function lostRepairReplies(): Sabotage {
  let left = LOST_REPAIR_REPLIES;
  return {
    node(node, { world, process }) {
      const { routing } = node.components;
      const route = routing.route.bind(routing);
      const random = world.random.stream(`repair replies ${process.name}`);
      routing.route = (group, request, args) => {
        const isOfRepair = request.spec === DESCRIBE_SHARD || request.spec === REASSIGN_SLOTS;
        if (!isOfRepair || left === 0 || random.chance(0.7)) return route(group, request, args);
        left -= 1;
        const complete = (): void => request.complete(errorReply("INDETERMINATE", "the reply was lost"));
        route(group, replaceMethods(request, { complete }), args);
      };
      return node;
    },
  };
}

/** Each node often gets FLUSHDB on its cluster port, where the command goes to the shards and not to the coordinator. */
export function flushesOnClusterPort(): Sabotage {
  const hosts = new Map<string, SimHost>();
  return {
    ...patched(SimHost, ({ start }) => ({
      start() {
        hosts.set(this.name, this);
        start.call(this);
      },
    })),
    node(node, { world, process }) {
      const random = world.random.stream(`flushes on ${process.name}`);
      const flush = (): void => {
        const handler = { onReply() {}, onBroken() {} };
        const connection = ClientConnection.open(world, random, hosts.get(process.name) as SimHost, true, handler);
        connection?.send(encode(["select", FLUSHED_DATABASE]));
        connection?.send(encode(["flushdb"]));
      };
      for (let count = 1; count <= FLUSHES; count += 1) world.after(count * FLUSH_EVERY_MS, flush);
      return node;
    },
  };
}

/** A host loses power once, in its second write after a large append of entries that are committed already. */
export function crashWhileCatchingUp(): Sabotage {
  let hasCrashed = false;
  return {
    log: (log, { process }) =>
      replaceMethods(log, {
        append(group, hardState, entries, done) {
          log.append(group, hardState, entries, done);
          const isCommitted = (hardState?.commit ?? 0) > (entries[0]?.index ?? Number.POSITIVE_INFINITY);
          const bytes = entries.reduce((sum, { data }) => sum + data.length, 0);
          if (!isCommitted || bytes < LARGE_APPEND_BYTES || hasCrashed) return;
          hasCrashed = true;
          process.crashAtRequest(2, "power", "disk write");
        },
      }),
  };
}
