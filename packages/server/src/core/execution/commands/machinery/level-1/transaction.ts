import {
  assert,
  LEVEL_1_TRANSACTION_GROWTH_BYTES_MAX,
  LEVEL_1_TRANSACTION_REPLY_BYTES_MAX,
  LEVEL_1_TRANSACTION_WORK_MAX,
  LEVEL_1_TRANSACTION_WRITES_BYTES_MAX,
  type Slot,
} from "../../../../base/index.ts";
import { abortCommand } from "../../../../storage/btree/index.ts";
import { ABORTED, type CommandContext, NIL_ARRAY, type Reply } from "../../types.ts";
import type { Transaction } from "../arguments/transaction-format.ts";
import { err, TOO_MUCH_WORK } from "../replies/errors.ts";
import { replyBytesBelowLevel3 } from "../replies/replies.ts";
import { orAbort, runHandler } from "../runtime/abort.ts";
import { Overlay } from "../runtime/overlay.ts";
import { growthAlone } from "./costs.ts";
import { workOf } from "./work.ts";

const REPLIES_TOO_LARGE = err(
  `the transaction's replies exceed ${LEVEL_1_TRANSACTION_REPLY_BYTES_MAX} bytes; nothing was done. Read less at once.`,
);
const GROWS_TOO_MUCH = err(
  `the transaction's values may grow by more than ${LEVEL_1_TRANSACTION_GROWTH_BYTES_MAX} bytes; nothing was done. Write less at once.`,
);
const WRITES_TOO_MUCH = err(
  `the values of the keys that the transaction writes are more than ${LEVEL_1_TRANSACTION_WRITES_BYTES_MAX} bytes together; ` +
    "nothing was done. Write less at once.",
);

/** As in Redis, a failing command contributes its error as its reply, and the other commands still take effect. */
function runCommands(context: CommandContext, slot: Slot, transaction: Transaction, overlay: Overlay): Reply {
  for (const { key, version } of transaction.watched) {
    const row = orAbort(context.metadata(slot, key));
    if ((row?.version ?? 0) !== version) return NIL_ARRAY;
  }
  const items: Reply[] = [];
  let bytes = 0;
  let work = 0;
  for (const { spec, args } of transaction.commands) {
    assert(spec.run !== undefined, "a queued command runs on a shard");
    // The work is measured just before each command, because earlier commands change the lengths.
    const next = orAbort(workOf(context, slot, spec, args));
    work += next;
    if (work > LEVEL_1_TRANSACTION_WORK_MAX) return TOO_MUCH_WORK;
    const reply = runHandler(spec.run, context, slot, args);
    if (reply === ABORTED) abortCommand();
    if (overlay.bytes > LEVEL_1_TRANSACTION_WRITES_BYTES_MAX) return WRITES_TOO_MUCH;
    bytes += replyBytesBelowLevel3(reply);
    if (bytes > LEVEL_1_TRANSACTION_REPLY_BYTES_MAX) return REPLIES_TOO_LARGE;
    items.push(reply);
  }
  return { type: "array", items };
}

/**
 * Runs a transaction by the rules of format level 1. They must not change, because they decide what its entries mean.
 */
export function runAtLevel1(context: CommandContext, slot: Slot, transaction: Transaction): Reply {
  let growth = 0;
  for (const { spec, args } of transaction.commands) growth += growthAlone(spec, args);
  if (growth > LEVEL_1_TRANSACTION_GROWTH_BYTES_MAX) return GROWS_TOO_MUCH;
  const overlay = new Overlay(context);
  const reply = runCommands(overlay, slot, transaction, overlay);
  if (reply.type === "array") overlay.commit();
  return reply;
}
