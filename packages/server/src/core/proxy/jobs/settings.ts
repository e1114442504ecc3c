/**
 * Commands that change the connection's state. The node is asked for that state after them, and their replies are held
 * until it has arrived. A failure before then repeats them on a new connection, which starts from the earlier state.
 */

import { encodeCommand } from "@sherd/client/protocol";
import { word } from "../../execution/commands/index.ts";
import type { Task } from "../client/index.ts";
import { type Command, type Frame, isError, isRetryable } from "../wire/index.ts";
import { BATCH_COMMANDS_MAX, deliver, gather } from "./batch.ts";
import type { Caller } from "./caller.ts";

/** These commands change how the next one must be parsed, or how its reply can be told from a message. */
const ENDS_BATCH: ReadonlySet<string | undefined> = new Set(["auth", "hello", "reset", "monitor"]);

export function* runSettings(caller: Caller, first: Command): Task {
  const { input, output, upstream } = caller;
  const commands = [first];
  while (
    commands.length < BATCH_COMMANDS_MAX &&
    !ENDS_BATCH.has(commands.at(-1)?.spec?.name) &&
    input.peek()?.kind === "setting"
  )
    commands.push(input.take());
  const result = yield* changeState(caller, commands, commands.length);
  if (result === undefined) return;
  for (const [at, command] of commands.entries()) {
    const reply = result.replies[at] as Frame;
    if (command.spec?.name === "reset" && !isError(reply)) {
      upstream.login = undefined;
      upstream.forgetWatches();
      output.repliesToSuppress = 0;
    }
    const login = isError(reply) ? undefined : loginOf(command);
    if (login !== undefined) {
      upstream.login = login;
      upstream.target?.site.offerLogin(login);
    }
    deliver(caller, command, reply);
  }
  for (const message of result.extras) output.push(message);
}

/** A subscription has one confirmation for each channel, so the end of its replies is found by the state alone. */
export function* runSubscriptions(caller: Caller, first: Command): Task {
  const { output, shared } = caller;
  const commands = gather(caller, [first], BATCH_COMMANDS_MAX, ({ kind }) => kind === "subscription");
  const result = yield* changeState(caller, commands, 0);
  if (result === undefined) return;
  caller.upstream.nextCommand.onCommand(first, undefined, undefined);
  for (const frame of result.extras) if (!isError(frame) || output.repliesToSuppress === 0) output.push(frame);
  output.repliesToSuppress = Math.max(0, output.repliesToSuppress - commands.length);
  shared.counts.commands += commands.length;
}

/** Returns undefined if the commands have failed. The client is then closed, because some clients ignore such errors. */
function* changeState(
  caller: Caller,
  commands: readonly Command[],
  replyCount: number,
): Task<{ readonly replies: readonly Frame[]; readonly extras: readonly Frame[] } | undefined> {
  const { upstream } = caller;
  while (yield* upstream.connect()) {
    for (const { bytes } of commands) upstream.send(bytes);
    const exchange = yield* upstream.exchange(replyCount, { readsState: true, hedging: "cheap" });
    const error = [...exchange.replies, ...exchange.extras].find((reply) => isRetryable(reply, false));
    if (exchange.state !== undefined && error === undefined) {
      upstream.pause.end();
      upstream.adopt(exchange.state);
      return exchange;
    }
    upstream.drop();
    if (!(yield* upstream.retry(error))) break;
  }
  deliver(caller, commands[0] as Command, upstream.pause.expire());
  caller.close();
  return undefined;
}

/** Returns an AUTH command with the credentials of a successful AUTH or HELLO, if it has any. */
function loginOf({ spec, args }: Command): Uint8Array | undefined {
  if (spec?.name === "auth") return encodeCommand(["AUTH", ...args]);
  let login: Uint8Array | undefined;
  for (let at = 1; spec?.name === "hello" && at < args.length; at += 1) {
    const option = word(args[at] as Uint8Array);
    if (option === "auth") login = encodeCommand(["AUTH", ...args.slice(at + 1, at + 3)]);
    at += option === "auth" ? 2 : option === "setname" ? 1 : 0;
  }
  return login;
}
