import { groupId, latin1, parseLsn } from "../../base/index.ts";
import {
  AsyncReply,
  bulkText,
  err,
  NOT_AN_INTEGER,
  type NodeHandlers,
  OK,
  parseInt64,
  type Reply,
  word,
} from "../../execution/commands/index.ts";
import type { NodeApi, SkipOrder } from "../../node/index.ts";
import type { AdminSources, Caller } from "./sources.ts";

const USAGE = err("expected RETRY, SKIP or OUTCOME; use `sherd cluster resume`");
const GROUP_MAX = 0xffff_ffff;

function outcomeOf({ map }: NodeApi, { group, lsn }: SkipOrder): Reply {
  const skip = map.skips?.find((one) => one.group === group && one.lsn === lsn);
  if (skip === undefined) return err(`nobody has asked to skip LSN ${lsn} of shard ${group}`);
  return skip.reason === undefined ? bulkText(skip.state) : err(skip.reason);
}

function resume(node: NodeApi, [step, ...numbers]: readonly Uint8Array[]): Reply | AsyncReply {
  const group = Number(parseInt64(numbers[0] as Uint8Array) ?? -1);
  const lsn = parseLsn(latin1(numbers[1] as Uint8Array));
  if (group < 0 || group > GROUP_MAX || lsn === undefined) return NOT_AN_INTEGER;
  const order = { group: groupId(group), lsn };
  switch (word(step as Uint8Array)) {
    case "retry": {
      const refusal = node.retryCommand(order);
      return refusal === undefined ? OK : err(refusal);
    }
    case "skip": {
      const asyncReply = new AsyncReply();
      node.skipCommand(order, (reply) => asyncReply.complete(reply));
      return asyncReply;
    }
    case "outcome":
      return outcomeOf(node, order);
    default:
      return USAGE;
  }
}

/** The steps of `sherd cluster resume`. */
export const resumeHandlers = ({ node }: AdminSources): NodeHandlers<Caller> => ({
  "cluster|resume": (args) => resume(node, args),
});
