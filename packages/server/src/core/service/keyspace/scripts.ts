import type { Slot } from "../../base/index.ts";
import {
  AsyncReply,
  array,
  checkFlushMode,
  err,
  errorReply,
  integer,
  type NodeHandlers,
  OK,
  type Reply,
  SYNTAX_ERROR,
  scripts,
} from "../../execution/commands/index.ts";
import type { NodeApi } from "../../node/index.ts";
import { combinedError } from "./combined-error.ts";
import { errorAmong, oneSlotPerShard, sendToShard, sendToShards, slotsInScope } from "./shards.ts";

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
    "script|load": (args) => {
      const asyncReply = new AsyncReply();
      sendToShards(ALL_SHARDS, node, scripts.load, args, shards(), (replies) => {
        const [sha] = replies.values();
        asyncReply.complete(
          combinedError(scripts.load, replies, "some shards have the script", AGAIN) ?? (sha as Reply),
        );
      });
      return asyncReply;
    },
    "script|flush": (args) => {
      const error = checkScriptFlush(args);
      if (error !== undefined) return error;
      const asyncReply = new AsyncReply();
      sendToShards(ALL_SHARDS, node, scripts.flush, [], shards(), (replies) => {
        asyncReply.complete(
          combinedError(scripts.flush, replies, "some shards have deleted their scripts", AGAIN) ?? OK,
        );
      });
      return asyncReply;
    },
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
      // All shards have the same scripts, so one shard is enough.
      const asyncReply = new AsyncReply();
      sendToShard(ALL_SHARDS, node, scripts.list, 0 as Slot, args, (reply) => asyncReply.complete(reply));
      return asyncReply;
    },
    // A script runs to completion before the node handles another command, and it stops by itself at its limit.
    "script|kill": () => NOT_BUSY,
  };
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
