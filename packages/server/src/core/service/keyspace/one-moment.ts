/*
 * Finds one moment at which DBSIZE and KEYS see all shards (docs/inside/cross-shard.md). One shard needs one request.
 * Several are asked twice, and the moment lies between the two rounds if none has applied anything meanwhile. Otherwise
 * the coordinator locks all shards for an instant.
 */

import { ALL_SLOTS, type GroupId, type SlotRange, slot as toSlot, withDatabaseNumber } from "../../base/index.ts";
import {
  AsyncReply,
  type ErrorReply,
  integer,
  noEffectError,
  type Reply,
  wholeKeyspace,
} from "../../execution/commands/index.ts";
import {
  KEY_VIEW,
  type KeySelection,
  VIEW_REPLIES_CODEC,
  VIEW_REPLY_CODEC,
  VIEW_REQUEST_CODEC,
  type ViewReplies,
  type ViewReply,
  type ViewRequest,
} from "../../execution/state-machine/index.ts";
import type { NodeApi } from "../../node/index.ts";
import type { KeyspaceClient } from "./shards.ts";

/** A command begins again after a change of leader, but only this often. */
export const ATTEMPTS_MAX = 8;

export const KEPT_CHANGING: ErrorReply = noEffectError(
  "TRYAGAIN",
  `The shards could not be read at one moment in ${ATTEMPTS_MAX} attempts; try again, or use SCAN`,
);
const TOO_MANY_VIEWS = noEffectError("TRYAGAIN", "Too many KEYS commands are running; try again later, or use SCAN");

const ROUTE = { slot: toSlot(0), redirect: false, allowStale: false } as const;

/** Whether the client's KEYS and DBSIZE cover all shards at one moment. A client that allows stale reads gives that up. */
export const seesOneMoment = ({ redirect, allowStale }: KeyspaceClient, node: NodeApi): boolean =>
  !redirect && !allowStale && node.requestLimits.rules.hasKeyViews && node.map.shards.length > 0;

/** `done` may be called synchronously. */
export function askShard(
  node: NodeApi,
  shard: GroupId,
  request: ViewRequest,
  done: (reply: ViewReply | ErrorReply) => void,
): void {
  const complete = (reply: Reply): void =>
    done(reply.type === "bulk" ? VIEW_REPLY_CODEC.decode(reply.bytes) : (reply as ErrorReply));
  node.execute({ ...ROUTE, spec: KEY_VIEW, args: [VIEW_REQUEST_CODEC.encode(request)], shard, complete });
}

/** Does not wait. If the request is lost, the view ends with its lease. */
export function closeView(node: NodeApi, shard: GroupId, { id, next }: ViewReply): void {
  if (next !== undefined) askShard(node, shard, { action: "close", id }, () => {});
}

export function askShards(
  node: NodeApi,
  shards: readonly GroupId[],
  requestFor: (shard: GroupId) => ViewRequest,
  done: (replies: ViewReplies, error?: ErrorReply) => void,
): void {
  const replies = new Map<GroupId, ViewReply>();
  let pending = shards.length;
  let error: ErrorReply | undefined;
  for (const shard of shards) {
    askShard(node, shard, requestFor(shard), (reply) => {
      if ("type" in reply) error ??= reply;
      else replies.set(shard, reply);
      pending -= 1;
      if (pending === 0) done(replies, error);
    });
  }
  if (shards.length === 0) done(replies);
}

const shardsWith = ({ map }: NodeApi, wanted: SlotRange): GroupId[] =>
  map.shards
    .filter(({ slots }) => slots.some(({ from, to }) => from <= wanted.to && to >= wanted.from))
    .map(({ group }) => group);

/** Whether each wanted slot has exactly one owner among the shards. The node's map may be older than a handover. */
function ownEachSlotOnce(replies: ViewReplies, wanted: SlotRange): boolean {
  const ranges = [...replies.values()]
    .flatMap(({ owned }) =>
      owned.map(({ from, to }) => [Math.max(from, wanted.from), Math.min(to, wanted.to)] as const),
    )
    .filter(([from, to]) => from <= to)
    .sort(([one], [other]) => one - other);
  const isContiguous = ranges.every(([from], at) => from === (ranges[at - 1]?.[1] ?? wanted.from - 1) + 1);
  return isContiguous && ranges.at(-1)?.[1] === wanted.to;
}

/** A shard with locks may lack a transaction that another shard has applied. */
const hasLocks = (counts: ViewReplies): boolean => [...counts.values()].some(({ isLocked }) => isLocked);

/** Handles DBSIZE. */
export function countAtOneMoment(database: number, node: NodeApi): AsyncReply {
  const asyncReply = new AsyncReply();
  const complete = (reply: Reply): void => asyncReply.complete(reply);
  const sumOf = (counts: ViewReplies): Reply =>
    integer([...counts.values()].reduce((sum, { keyCount }) => sum + keyCount, 0));
  const shards = shardsWith(node, ALL_SLOTS);
  const count = (then: (counts: ViewReplies) => void): void =>
    askShards(
      node,
      shards,
      () => ({ action: "count", database }),
      (counts, error) => (error === undefined ? then(counts) : complete(error)),
    );
  const onConflict = (): void => {
    const slot = withDatabaseNumber(database, ROUTE.slot);
    node.coordinate({ ...ROUTE, spec: wholeKeyspace.dbsize, args: [], slot, complete });
  };
  count((first) => {
    if (!ownEachSlotOnce(first, ALL_SLOTS)) return onConflict();
    if (shards.length === 1) return complete(sumOf(first));
    if (hasLocks(first)) return onConflict();
    count((second) => {
      if (shards.every((shard) => first.get(shard)?.position === second.get(shard)?.position)) complete(sumOf(second));
      else onConflict();
    });
  });
  return asyncReply;
}

/**
 * Opens views of the selected keys on all their shards. `done` gets undefined if the views do not show one moment, and
 * the caller should try again. `isRetry` says that this has happened before.
 */
export function openViews(
  selection: KeySelection,
  isRetry: boolean,
  node: NodeApi,
  done: (views: ViewReplies | ErrorReply | undefined) => void,
): void {
  const open = { action: "open", ...selection } as const;
  const check = (views: ViewReplies, error?: ErrorReply): void => {
    const statuses = [...views.values()].map(({ status }) => status);
    const areOpen = error === undefined && statuses.every((status) => status === "ok");
    if (areOpen && ownEachSlotOnce(views, selection.slots)) return done(views);
    for (const [shard, view] of views) closeView(node, shard, view);
    done(error ?? (statuses.includes("busy") ? TOO_MANY_VIEWS : undefined));
  };
  if (isRetry) {
    const complete = (reply: Reply): void =>
      reply.type === "bulk" ? check(VIEW_REPLIES_CODEC.decode(reply.bytes)) : done(reply as ErrorReply);
    return node.coordinate({ ...ROUTE, spec: KEY_VIEW, args: [VIEW_REQUEST_CODEC.encode(open)], complete });
  }
  const shards = shardsWith(node, selection.slots);
  if (shards.length === 1) return askShards(node, shards, () => open, check);
  askShards(
    node,
    shards,
    () => ({ action: "count", database: selection.database }),
    (counts, error) => {
      if (error !== undefined || hasLocks(counts)) return done(error);
      askShards(node, shards, (shard) => ({ ...open, position: counts.get(shard)?.position }), check);
    },
  );
}
