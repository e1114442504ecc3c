import type { Task } from "../client/index.ts";
import type { Command, CommandKind } from "../wire/index.ts";
import { BATCH_COMMANDS_MAX, deliver, gather, ROUND_COMMANDS_MAX } from "./batch.ts";
import { runBlocking } from "./blocking.ts";
import type { Caller } from "./caller.ts";
import { runCreations } from "./create-index.ts";
import { runReads } from "./reads.ts";
import { runRound } from "./round.ts";
import { runSettings, runSubscriptions } from "./settings.ts";
import { runSync } from "./sync.ts";
import { runTransaction } from "./transaction.ts";

/** The kinds of commands that a subscribed RESP2 client may send with an effect. The node refuses or answers the others. */
const WHILE_SUBSCRIBED: ReadonlySet<CommandKind> = new Set(["subscription", "setting", "last"]);

const isRead = ({ kind }: Command): boolean => kind === "read" || kind === "lookup";
const isWrite = ({ kind }: Command): boolean => kind === "write" || kind === "script";
const isLookup = ({ kind }: Command): boolean => kind === "lookup";
const isPublish = ({ kind }: Command): boolean => kind === "publish";
const mayJoinRound = (command: Command): boolean => isWrite(command) || isLookup(command);

/** A proxy that is stopping would close the client between this WATCH and its EXEC. */
const startsTooLate = ({ ending }: Caller, { spec }: Command): boolean =>
  ending === "draining" && spec?.name === "watch";

const withReads = (caller: Caller, batch: Command[]): Command[] =>
  gather(caller, batch, BATCH_COMMANDS_MAX, (next) => isRead(next) && !startsTooLate(caller, next));

/** Takes the client's next commands, and runs them. At least one must have arrived. */
export function* runNextJob(caller: Caller): Task {
  const { state } = caller.upstream;
  const first = caller.input.take();
  if (startsTooLate(caller, first)) return caller.close();
  if (caller.jobsWithoutLookups > 0) caller.jobsWithoutLookups -= 1;
  if (state?.isSubscribed === true && state.resp === 2 && !WHILE_SUBSCRIBED.has(first.kind))
    return yield* runReads(caller, [first]);
  switch (first.kind) {
    case "lookup":
    case "write":
    case "script":
      return yield* runLookupsOrRound(caller, first);
    case "read":
      return yield* runReads(caller, withReads(caller, [first]));
    case "wait":
      return yield* runReads(caller, [first]);
    case "publish":
      return yield* runReads(caller, gather(caller, [first], BATCH_COMMANDS_MAX, isPublish));
    case "longWrite":
    case "allShards":
    case "unrepeatable":
      return yield* runRound(caller, [first]);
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
      deliver(caller, first, first.reply as Uint8Array);
      return caller.close();
  }
}

/** Lookups join the writes around them, which saves a round trip at every change between the two. */
function runLookupsOrRound(caller: Caller, first: Command): Task {
  // A stored reply may be older than the node's tracking of its keys, so a client that caches must not get one.
  const lookupsJoin = caller.jobsWithoutLookups === 0 && caller.upstream.state?.isTracking !== true;
  const batch = [first];
  if (lookupsJoin || isWrite(first)) gather(caller, batch, ROUND_COMMANDS_MAX, lookupsJoin ? mayJoinRound : isWrite);
  return batch.some(isWrite) ? runRound(caller, batch) : runReads(caller, withReads(caller, batch));
}
