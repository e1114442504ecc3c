import { word } from "../../execution/commands/index.ts";
import type { Task } from "../client/index.ts";
import { type Command, errorKindOf, type Frame, isError, isRetryable } from "../wire/index.ts";
import { deliver } from "./batch.ts";
import type { Caller } from "./caller.ts";
import { readOnLanes } from "./lane-attempts.ts";

const isCheap = ({ kind }: Command): boolean => kind === "lookup" || kind === "echo";

/**
 * Sends commands that are safe to repeat, and passes their replies on as they arrive. After a failure, all commands from
 * the failed one on are repeated, so that none reads older data than an earlier one.
 */
export function* runReads(caller: Caller, commands: readonly Command[]): Task {
  const done = yield* readOnLanes(caller, commands);
  if (done < commands.length) yield* readAtHome(caller, done === 0 ? commands : commands.slice(done));
}

/** `onReply` gets the final replies in order. */
export function* readAtHome(caller: Caller, commands: readonly Command[], onReply: typeof deliver = deliver): Task {
  const { upstream, shared } = caller;
  const isWait = commands[0]?.kind === "wait";
  const hedging = isWait ? undefined : commands.every(isCheap) ? "cheap" : "costly";
  let done = 0;
  let failure: Frame | undefined;
  const take = (reply: Frame): void => {
    if (failure !== undefined) return;
    if (isError(reply) && (isRetryable(reply, shared.sites.hasStandby) || errorKindOf(reply) === "INDETERMINATE"))
      failure = reply;
    else {
      const command = commands[done] as Command;
      done += 1;
      if (command.kind === "read" && !isError(reply)) noteEffect(caller, command);
      onReply(caller, command, reply);
    }
  };
  while (upstream.isCurrent || (yield* upstream.connect())) {
    const writtenShards = isWait ? caller.lanes.takeWrittenShards() : undefined;
    if (writtenShards !== undefined) {
      upstream.send(writtenShards);
      yield* upstream.exchange(1, { hedging: "cheap" });
      continue;
    }
    failure = undefined;
    for (let at = done; at < commands.length; at += 1) upstream.send((commands[at] as Command).bytes);
    caller.isBlocked = isWait;
    yield* upstream.exchange(commands.length - done, { take, hedging });
    caller.isBlocked = false;
    if (done === commands.length) {
      upstream.pause.end();
      if (commands[done - 1]?.spec?.name !== "client|caching") upstream.clearCacheIfInDoubt();
      return;
    }
    if (isWait && caller.ending !== undefined) return caller.close();
    if (!(yield* upstream.retry(failure))) break;
  }
  const error = upstream.pause.expire();
  for (const command of commands.slice(done)) {
    onReply(caller, command, error);
    // A client may ignore that WATCH has failed, and its transaction must then fail too.
    if (command.spec?.name === "watch") noteEffect(caller, command);
  }
  upstream.isWatchLost = upstream.watchedKey !== undefined;
}

/** Records the effects of a successful command that the proxy has to know. */
function noteEffect({ upstream, output }: Caller, { spec, args }: Command): void {
  if (spec?.name === "watch") upstream.watchedKey ??= args[0]?.slice();
  else if (spec?.name === "unwatch") upstream.forgetWatches();
  else if (spec?.name === "client|reply") {
    const mode = word(args[1] as Uint8Array);
    if (mode === "on") output.repliesToSuppress = 0;
    else if (mode === "off") output.repliesToSuppress = Number.POSITIVE_INFINITY;
    // SKIP suppresses its own reply and the next.
    else output.repliesToSuppress = Math.max(output.repliesToSuppress, 2);
  }
}
