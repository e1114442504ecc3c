/*
 * SHERD.SNAPSHOT, with which `sherd export` and `sherd backup` read a cluster snapshot: the state of all shards at one
 * moment. OPEN makes the replicas pin their current rows, KEYS and PAGES read those rows, RENEW extends the lease on
 * them, and CLOSE releases them.
 */

import { DATABASES, databasesIn, type GroupId, latin1, NO_DATABASES, SLOT_COUNT, slot } from "../../base/index.ts";
import {
  AsyncReply,
  array,
  bulkText,
  type CommandSpec,
  err,
  errorReply,
  indexCatalog,
  integer,
  NOT_AN_INTEGER,
  type NodeHandlers,
  OK,
  type Reply,
  SYNTAX_ERROR,
} from "../../execution/commands/index.ts";
import {
  type BatchId,
  CLUSTER_SNAPSHOT_CODEC,
  CLUSTER_SNAPSHOT_STEP,
  type ClusterSnapshot,
  decodePageNames,
  type RowSelection,
  SNAPSHOT_FLUSH,
  SNAPSHOT_LOST,
  SNAPSHOT_OPEN,
  SNAPSHOT_PAGES_MAX,
  SNAPSHOT_READ,
  SNAPSHOT_READ_CODEC,
  SNAPSHOT_STEP_CODEC,
  SnapshotAction,
} from "../../execution/state-machine/index.ts";
import type { NodeApi } from "../../node/index.ts";
import {
  allShardsOf,
  comparisonOf,
  coordinatorOf,
  describeMismatch,
  membersOf,
  type ShardInfo,
} from "../../replication/cluster/index.ts";
import { sendToShard } from "./shards.ts";

const NO_SLOT = slot(0);
const TOKEN_BYTES = 16;

const BAD_ID = err("the ID of the snapshot is not one that SHERD.SNAPSHOT OPEN returns");
const BAD_PAGES = err(`the names must be those of 1 to ${SNAPSHOT_PAGES_MAX} pages, in ascending order`);
const NO_SHARD = errorReply(SNAPSHOT_LOST, "The cluster has no such shard");

type Args = readonly Uint8Array[];
type RandomBytes = (count: number) => Uint8Array;

function numberOf(bytes: Uint8Array | undefined, end: number): number | undefined {
  const text = bytes !== undefined && bytes.length <= 15 ? latin1(bytes) : "";
  return /^\d+$/.test(text) && Number(text) < end ? Number(text) : undefined;
}

function idOf(bytes: Uint8Array | undefined): BatchId | undefined {
  const match = /^(\d{1,15})-(\d{1,15})$/.exec(latin1(bytes?.subarray(0, 32) ?? new Uint8Array(0)));
  return match === null ? undefined : { term: Number(match[1]), counter: Number(match[2]) };
}

/**
 * Includes the shards without slots, because one may have given its slots away after the cluster snapshot was opened.
 */
const shardsWithRows = ({ map }: NodeApi): ShardInfo[] =>
  allShardsOf(map).filter(({ group }) => group !== coordinatorOf(map));

/** Sends a request to the leaders of these shards, and calls `done` with the first error, or with OK. */
function sendToAll(
  node: NodeApi,
  shards: readonly ShardInfo[],
  message: { readonly spec: CommandSpec; readonly args: Args },
  done: (reply: Reply) => void,
): void {
  let pending = shards.length;
  let result: Reply = OK;
  const complete = (reply: Reply): void => {
    if (reply.type === "error" && result === OK) result = reply;
    pending -= 1;
    if (pending === 0) done(result);
  };
  for (const { group } of shards)
    node.execute({ ...message, slot: NO_SLOT, shard: group, redirect: false, allowStale: false, complete });
}

/** The reply of OPEN has the definitions, so that a user who may take a snapshot needs no permission for FT commands. */
function readIndexes(node: NodeApi, done: (reply: Reply) => void): void {
  sendToShard({ redirect: false, allowStale: false }, node, indexCatalog.describe, NO_SLOT, [], done);
}

/**
 * Opening a cluster snapshot flushes each shard's memtable, and writes wait meanwhile. The leaders flush once
 * beforehand, so that little is left for that second flush.
 */
function open(node: NodeApi, randomBytes: RandomBytes): AsyncReply {
  const asyncReply = new AsyncReply();
  const openWith = (indexes: Reply): void => {
    if (indexes.type !== "array") return asyncReply.complete(indexes);
    const complete = (reply: Reply): void =>
      asyncReply.complete(
        reply.type === "bulk" ? describe(node, CLUSTER_SNAPSHOT_CODEC.decode(reply.bytes), indexes.items) : reply,
      );
    const args = [randomBytes(TOKEN_BYTES)];
    node.coordinate({ spec: SNAPSHOT_OPEN, args, slot: NO_SLOT, redirect: false, allowStale: false, complete });
  };
  sendToAll(node, node.map.shards, { spec: SNAPSHOT_FLUSH, args: [] }, (flushed) =>
    flushed === OK ? readIndexes(node, openWith) : asyncReply.complete(flushed),
  );
  return asyncReply;
}

function describe(node: NodeApi, { id, timeMs, shards, suspended }: ClusterSnapshot, indexes: readonly Reply[]): Reply {
  const described = shards.map(({ group, slots, keyCounts }) =>
    array([
      integer(group),
      array(slots.map(({ from, to }) => array([integer(from), integer(to)]))),
      array(keyCounts.map(integer)),
      addressesOf(node, group),
    ]),
  );
  const name = bulkText(`${id.term}-${id.counter}`);
  // This is the cluster's level, not this version's, so that older tools can read the rows until an upgrade is finished.
  const { level } = node.requestLimits;
  const items = [name, integer(timeMs), integer(level), array(described), bulkText(node.map.clusterId)];
  const mismatches = comparisonOf(node.map).mismatches.map((one) => bulkText(describeMismatch(one)));
  const optional = [databasesIn(suspended ?? NO_DATABASES).map(integer), mismatches, indexes];
  const count = [suspended !== undefined, mismatches.length > 0, indexes.length > 0].lastIndexOf(true) + 1;
  return array([...items, ...optional.slice(0, count).map((list) => array(list))]);
}

/** The cluster ports of the nodes that have a replica of the shard, the leader's first. */
function addressesOf(node: NodeApi, group: GroupId): Reply {
  const leader = node.leaderOf(group)?.node;
  const ids = membersOf(node.map, group).map((member) => member.node);
  ids.sort((one, other) => Number(other === leader) - Number(one === leader));
  const addresses = ids.flatMap((id) => node.map.nodes.get(id)?.addresses ?? []);
  return array(addresses.map(({ host, clusterPort }) => array([bulkText(host), integer(clusterPort)])));
}

function changeLease(node: NodeApi, action: number, args: Args): Reply | AsyncReply {
  const id = idOf(args[0]);
  if (id === undefined) return BAD_ID;
  const asyncReply = new AsyncReply();
  const message = { spec: CLUSTER_SNAPSHOT_STEP, args: [SNAPSHOT_STEP_CODEC.encode({ action, id })] };
  sendToAll(node, shardsWithRows(node), message, (reply) => asyncReply.complete(reply));
  return asyncReply;
}

/** Reads from this node's replica if that has the cluster snapshot, and otherwise from the shard's leader. */
function read(node: NodeApi, args: Args, selection: RowSelection): Reply | AsyncReply {
  const [id, group, database] = [idOf(args[0]), numberOf(args[1], 2 ** 32), numberOf(args[2], DATABASES)];
  if (id === undefined) return BAD_ID;
  if (group === undefined || database === undefined) return NOT_AN_INTEGER;
  const shard = shardsWithRows(node).find((one) => one.group === group)?.group;
  if (shard === undefined) return NO_SHARD;
  const asyncReply = new AsyncReply();
  const encoded = [SNAPSHOT_READ_CODEC.encode({ id, database, ...selection })];
  const send = (allowStale: boolean): void => {
    const complete = (reply: Reply): void =>
      allowStale && reply.type === "error" && reply.kind === SNAPSHOT_LOST ? send(false) : asyncReply.complete(reply);
    node.execute({ spec: SNAPSHOT_READ, args: encoded, slot: NO_SLOT, shard, redirect: false, allowStale, complete });
  };
  send(true);
  return asyncReply;
}

function readKeys(node: NodeApi, args: Args): Reply | AsyncReply {
  const [from, to] = [numberOf(args[3], SLOT_COUNT), numberOf(args[4], SLOT_COUNT)];
  if (args.length > 6) return SYNTAX_ERROR;
  if (from === undefined || to === undefined || from > to) return NOT_AN_INTEGER;
  if ((args[5]?.length ?? 0) > node.requestLimits.keyBytesMax) return SYNTAX_ERROR;
  return read(node, args, { slots: { from, to }, after: args[5] });
}

function readPages(node: NodeApi, args: Args): Reply | AsyncReply {
  const pages = decodePageNames(args[3] as Uint8Array);
  return pages === undefined ? BAD_PAGES : read(node, args, { pages });
}

/** The subcommands of SHERD.SNAPSHOT. The caller must check that the user may read all keys. */
export const clusterSnapshotHandlers = (node: NodeApi, randomBytes: RandomBytes): NodeHandlers<unknown> => ({
  "sherd.snapshot|close": (args) => changeLease(node, SnapshotAction.close, args),
  "sherd.snapshot|keys": (args) => readKeys(node, args),
  "sherd.snapshot|open": () => open(node, randomBytes),
  "sherd.snapshot|pages": (args) => readPages(node, args),
  "sherd.snapshot|renew": (args) => changeLease(node, SnapshotAction.renew, args),
});
