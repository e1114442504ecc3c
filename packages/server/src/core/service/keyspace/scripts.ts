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
import { failureOf } from "./failure.ts";
import { errorAmong, sendToShard, sendToShards, shardsOf, slotsFor } from "./shards.ts";

const BAD_FLUSH = err("SCRIPT FLUSH only support SYNC|ASYNC option");
export const NOT_BUSY: Reply = errorReply("NOTBUSY", "No scripts in execution right now.");
const AGAIN = "Send the command again to apply it to all shards.";
/** SCRIPT covers all shards even on the cluster port, because EVALSHA runs wherever its keys are. */
export const EVERYWHERE = { redirect: false, stale: false } as const;

/** Validates the arguments of SCRIPT FLUSH. */
export const checkScriptFlush = (args: readonly Uint8Array[]): Reply | undefined => checkFlushMode(args) && BAD_FLUSH;

/** Returns the handlers of SCRIPT. Each shard has its own script cache, so they go to all shards. */
export function scriptHandlers(node: NodeApi): NodeHandlers<unknown> {
  const shards = (): ReturnType<typeof shardsOf> => shardsOf(slotsFor(EVERYWHERE, node));
  return {
    "script|load": (args) => {
      const later = new AsyncReply();
      sendToShards(EVERYWHERE, node, scripts.load, args, shards(), (replies) => {
        const [sha] = replies.values();
        later.complete(failureOf(scripts.load, replies, "some shards have the script", AGAIN) ?? (sha as Reply));
      });
      return later;
    },
    "script|flush": (args) => {
      const refusal = checkScriptFlush(args);
      if (refusal !== undefined) return refusal;
      const later = new AsyncReply();
      sendToShards(EVERYWHERE, node, scripts.flush, [], shards(), (replies) => {
        later.complete(failureOf(scripts.flush, replies, "some shards have flushed their scripts", AGAIN) ?? OK);
      });
      return later;
    },
    "script|exists": (args) => {
      const later = new AsyncReply();
      sendToShards(EVERYWHERE, node, scripts.exists, args, shards(), (replies) => {
        later.complete(errorAmong(replies) ?? everywhere(args.length, [...replies.values()]));
      });
      return later;
    },
    "script|show": (args) => {
      const later = new AsyncReply();
      // EVAL stores its script in one shard only.
      sendToShards(EVERYWHERE, node, scripts.show, args, shards(), (byShard) => {
        const replies = [...byShard.values()];
        const text = replies.find(({ type }) => type === "bulk");
        const failure = replies.find((reply) => reply.type === "error" && reply.kind !== "NOSCRIPT");
        later.complete(text ?? failure ?? (replies[0] as Reply));
      });
      return later;
    },
    "sherd.scripts": (args) => {
      if (args.length > 1) return SYNTAX_ERROR;
      // All shards have the same scripts, so one shard is enough.
      const later = new AsyncReply();
      sendToShard(EVERYWHERE, node, scripts.list, 0 as Slot, args, (reply) => later.complete(reply));
      return later;
    },
    // A script runs to completion before the node handles another command, and it stops by itself at its limit.
    "script|kill": () => NOT_BUSY,
  };
}

/** A script exists only if every shard has it, because EVALSHA may run on any of them. */
const everywhere = (count: number, replies: readonly Reply[]): Reply =>
  array(
    Array.from({ length: count }, (_, at) => {
      const has = replies.every((reply) => {
        const item = reply.type === "array" ? reply.items[at] : undefined;
        return item?.type === "integer" && item.value === 1;
      });
      return integer(has ? 1 : 0);
    }),
  );
