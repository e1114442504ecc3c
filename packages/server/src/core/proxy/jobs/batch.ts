import { latin1Bytes } from "../../base/index.ts";
import { type Command, type Frame, startsWith } from "../wire/index.ts";
import type { Caller } from "./caller.ts";

/** A round is one command in a shard's log, which must not delay the shard's other clients for long. */
export const ROUND_COMMANDS_MAX = 256;
/** Other batches are limited only by what a node has in flight for one connection. */
export const BATCH_COMMANDS_MAX = 1_024;
/** A larger command is sent alone. */
export const BATCH_BYTES_MAX: number = 1024 * 1024;

/** The replies that the proxy gives for a transaction's MULTI and its queued commands. */
export const OK: Frame = latin1Bytes("+OK\r\n");
export const QUEUED: Frame = latin1Bytes("+QUEUED\r\n");

/** Adds the commands that have arrived to `batch`, as long as they are accepted and fit. */
export function gather(
  { input }: Caller,
  batch: Command[],
  commandsMax: number,
  accepts: (next: Command) => boolean,
): Command[] {
  let bytes = 0;
  for (const command of batch) bytes += command.bytes.length;
  while (batch.length < commandsMax) {
    const next = input.peek();
    if (next === undefined || !accepts(next)) break;
    bytes += next.bytes.length;
    if (bytes > BATCH_BYTES_MAX && batch.length > 0) break;
    batch.push(input.take());
  }
  return batch;
}

/** Gives the client a command's final reply. */
export function deliver(caller: Caller, command: Command, reply: Frame): void {
  const { costs, upstream } = caller;
  if (!startsWith(reply, "+QUEUED")) costs.onReply(command, reply.length);
  upstream.nextCommand.onCommand(command, reply, upstream.link);
  if (command.isAdministrative && !startsWith(reply, "-NOPERM") && !startsWith(reply, "-NOAUTH"))
    caller.shared.sites.active?.onAdministration();
  caller.shared.counts.commands += 1;
  const frame = command.reply?.(caller.endpoint, upstream.state?.resp ?? 2) ?? reply;
  // A transaction is withheld as a whole, unless the reply to its EXEC follows.
  const { notRun } = upstream;
  if (notRun !== undefined && (reply === notRun || reply === OK || reply === QUEUED)) caller.output.withhold(frame);
  else caller.output.reply(frame);
}
