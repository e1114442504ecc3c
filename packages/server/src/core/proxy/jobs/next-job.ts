import type { Task } from "../client/index.ts";
import type { Command, CommandKind } from "../wire/index.ts";
import { BATCH_COMMANDS_MAX, deliver, gather } from "./batch.ts";
import { runBlocking } from "./blocking.ts";
import type { Caller } from "./caller.ts";
import { runCreations } from "./create-index.ts";
import { runReads } from "./reads.ts";
import { runAlone, runRound } from "./round.ts";
import { RoundPlan } from "./round-plan.ts";
import { runSettings, runSubscriptions } from "./settings.ts";
import { runSync } from "./sync.ts";
import { runTransaction } from "./transaction.ts";

/** The kinds of commands that a subscribed RESP2 client may send with an effect. The node refuses or answers the others. */
const WHILE_SUBSCRIBED: ReadonlySet<CommandKind> = new Set(["subscription", "setting", "last"]);
const READS: ReadonlySet<CommandKind> = new Set(["read", "lookup", "boundedRead", "echo"]);

const isRead = ({ kind }: Command): boolean => READS.has(kind);
const isPublish = ({ kind }: Command): boolean => kind === "publish";

/** A proxy that is stopping would close the client between this WATCH and its EXEC. */
const startsTooLate = ({ ending }: Caller, { spec }: Command): boolean =>
  ending === "draining" && spec?.name === "watch";

const withReads = (caller: Caller, batch: Command[]): Command[] =>
  gather(caller, batch, BATCH_COMMANDS_MAX, (next) => isRead(next) && !startsTooLate(caller, next));

/** Takes the client's next commands, and runs them. At least one must have arrived. */
export const runNextJob = (caller: Caller): Task =>
  caller.upstream.nextCommand.isSet ? runWithState(caller) : runJob(caller, true);

/** The state of CLIENT CACHING would apply to a whole round, so the next command joins none. */
function* runWithState(caller: Caller): Task {
  const { input, upstream } = caller;
  const { exchanges } = upstream.nextCommand;
  const isLast = input.peek()?.kind === "last";
  yield* runJob(caller, false);
  // If the command has not reached the node, the state would apply to a later one.
  if (!isLast && (upstream.pause.isActive || upstream.nextCommand.exchanges === exchanges)) upstream.drop();
}

function* runJob(caller: Caller, mayFormRound: boolean): Task {
  const { input, upstream } = caller;
  const isSubscribed = upstream.state?.isSubscribed === true && upstream.state.resp === 2;
  const plan = isSubscribed || !mayFormRound ? undefined : new RoundPlan(caller);
  if (plan !== undefined && !input.taken.every(isRead))
    return (yield* runRound(caller, plan)) ? undefined : yield* runJob(caller, true);
  if (input.taken.length > 0) return yield* runReads(caller, withReads(caller, [...input.taken]));
  const first = input.take();
  if (startsTooLate(caller, first)) return caller.close();
  if (isSubscribed && !WHILE_SUBSCRIBED.has(first.kind)) return yield* runReads(caller, [first]);
  switch (first.kind) {
    case "lookup":
    case "boundedRead":
    case "echo":
    case "read":
      return yield* runReads(caller, withReads(caller, [first]));
    case "wait":
      return yield* runReads(caller, [first]);
    case "publish":
      return yield* runReads(caller, gather(caller, [first], BATCH_COMMANDS_MAX, isPublish));
    case "write":
    case "script":
    case "longWrite":
    case "allShards":
    case "unrepeatable":
      return yield* runAlone(caller, first);
    case "createIndex":
      return yield* runCreations(caller, first);
    case "blocking":
      return yield* runBlocking(caller, first);
    case "multi":
      return yield* runTransaction(caller, first);
    case "setting":
      return yield* runSettings(caller, first);
    case "subscription":
      return yield* runSubscriptions(caller, first);
    case "sync":
      return yield* runSync(caller, first);
    case "last":
      deliver(caller, first, first.reply?.(undefined, 2) as Uint8Array);
      return caller.close();
  }
}
