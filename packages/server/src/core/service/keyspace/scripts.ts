import { type GroupId, latin1, type Slot } from "../../base/index.ts";
import {
  AsyncReply,
  array,
  type CommandSpec,
  checkFlushMode,
  err,
  errorReply,
  integer,
  type NodeHandlers,
  type Reply,
  SYNTAX_ERROR,
  scripts,
} from "../../execution/commands/index.ts";
import type { NodeApi } from "../../node/index.ts";
import { type ClusterMap, coordinatorOf, layoutOf } from "../../replication/cluster/index.ts";
import { combinedError } from "./combined-error.ts";
import { errorAmong, oneSlotPerShard, sendToShards, slotsInScope } from "./shards.ts";

const BAD_FLUSH = err("SCRIPT FLUSH only support SYNC|ASYNC option");
export const NOT_BUSY: Reply = errorReply("NOTBUSY", "No scripts in execution right now.");
const AGAIN = "Send the command again to apply it to all shards.";
/** SCRIPT covers all shards even on the cluster port, because EVALSHA runs wherever its keys are. */
export const ALL_SHARDS = { redirect: false, allowStale: false } as const;

/** Validates the arguments of SCRIPT FLUSH. */
export const checkScriptFlush = (args: readonly Uint8Array[]): Reply | undefined => checkFlushMode(args) && BAD_FLUSH;

/** Returns the handlers of SCRIPT. Each shard has its own script cache, so the handlers send to all shards. */
export function scriptHandlers(node: NodeApi): NodeHandlers<unknown> {
  const shards = (): ReturnType<typeof oneSlotPerShard> => oneSlotPerShard(slotsInScope(ALL_SHARDS, node));
  return {
    "script|load": (args) => changeAllShards(node, scripts.load, args, "some shards have the script"),
    "script|flush": (args) =>
      checkScriptFlush(args) ?? changeAllShards(node, scripts.flush, [], "some shards have deleted their scripts"),
    "script|exists": (args) => {
      const asyncReply = new AsyncReply();
      sendToShards(ALL_SHARDS, node, scripts.exists, args, shards(), (replies) => {
        asyncReply.complete(errorAmong(replies) ?? existOnAllShards(args.length, [...replies.values()]));
      });
      return asyncReply;
    },
    "script|show": (args) => {
      const asyncReply = new AsyncReply();
      // EVAL stores its script in one shard only.
      sendToShards(ALL_SHARDS, node, scripts.show, args, shards(), (byShard) => {
        const replies = [...byShard.values()];
        const text = replies.find(({ type }) => type === "bulk");
        const failure = replies.find((reply) => reply.type === "error" && reply.kind !== "NOSCRIPT");
        asyncReply.complete(text ?? failure ?? (replies[0] as Reply));
      });
      return asyncReply;
    },
    "sherd.scripts": (args) => {
      if (args.length > 1) return SYNTAX_ERROR;
      const asyncReply = new AsyncReply();
      sendToShards(ALL_SHARDS, node, scripts.list, args, shards(), (replies) => {
        asyncReply.complete(errorAmong(replies) ?? mergeScriptLists([...replies.values()]));
      });
      return asyncReply;
    },
    // A script runs to completion before the node handles another command, and it stops by itself at its limit.
    "script|kill": () => NOT_BUSY,
  };
}

/**
 * Runs SCRIPT LOAD or SCRIPT FLUSH on each shard. `partly` describes the outcome if only some shards succeed.
 *
 * A handover copies the source's scripts to the destination, and that copy may be older than the command. If slots have
 * been moving, the coordinator therefore repeats the command, which it does between handovers. It is not used
 * otherwise, because it locks all shards.
 */
function changeAllShards(node: NodeApi, spec: CommandSpec, args: readonly Uint8Array[], partly: string): AsyncReply {
  const asyncReply = new AsyncReply();
  const mapBefore = node.map;
  const finish = (replies: ReadonlyMap<GroupId, Reply>): void => {
    const [first] = replies.values();
    asyncReply.complete(combinedError(spec, replies, partly, AGAIN) ?? (first as Reply));
  };
  sendToShards(ALL_SHARDS, node, spec, args, oneSlotPerShard(slotsInScope(ALL_SHARDS, node)), (replies) => {
    const coordinator = coordinatorOf(node.map);
    if (coordinator === undefined || errorAmong(replies) !== undefined || !haveSlotsBeenMoving(mapBefore, node.map))
      return finish(replies);
    const complete = (reply: Reply): void => finish(new Map(replies).set(coordinator, reply));
    node.coordinate({ ...ALL_SHARDS, spec, args, slot: 0 as Slot, complete });
  });
  return asyncReply;
}

/** Whether slots were moving at any time between these two versions of the map. */
const haveSlotsBeenMoving = (before: ClusterMap, after: ClusterMap): boolean =>
  before.reshard !== undefined ||
  after.reshard !== undefined ||
  (before !== after && JSON.stringify(layoutOf(before)) !== JSON.stringify(layoutOf(after)));

/**
 * Shards can evict different scripts. Each list has pairs in SHA-1 order and may be incomplete, so the merged one ends
 * where the first of them ends.
 */
export function mergeScriptLists(lists: readonly Reply[]): Reply {
  const pairs = new Map<string, readonly Reply[]>();
  const ends: string[] = [];
  for (const list of lists) {
    if (list.type !== "array") return err("a shard has sent an invalid list of scripts");
    for (const [at, item] of list.items.entries()) {
      if (at % 2 === 1 || item.type !== "bulk") continue;
      pairs.set(latin1(item.bytes), list.items.slice(at, at + 2));
      if (at + 2 === list.items.length) ends.push(latin1(item.bytes));
    }
  }
  const [end = ""] = ends.sort();
  return array([...pairs.keys()].sort().flatMap((sha) => (sha <= end ? (pairs.get(sha) as readonly Reply[]) : [])));
}

/** A script exists only if every shard has it, because EVALSHA may run on any of them. */
const existOnAllShards = (count: number, replies: readonly Reply[]): Reply =>
  array(
    Array.from({ length: count }, (_, at) => {
      const has = replies.every((reply) => {
        const item = reply.type === "array" ? reply.items[at] : undefined;
        return item?.type === "integer" && item.value === 1;
      });
      return integer(has ? 1 : 0);
    }),
  );
