import { encodeCommand } from "@sherd/client/protocol";
import { latin1 } from "../../base/index.ts";
import { INDEX_EXISTS } from "../../execution/commands/index.ts";
import type { Task } from "../client/index.ts";
import { bulkOf, type Command, elementsOf, errorFrame, isError } from "../wire/index.ts";
import { BATCH_COMMANDS_MAX, deliver, gather } from "./batch.ts";
import type { Caller } from "./caller.ts";
import { runAlone } from "./round.ts";

const LIST = encodeCommand(["FT._LIST"]);
const EXISTS = errorFrame(INDEX_EXISTS);

/**
 * Runs consecutive FT.CREATE commands. Some libraries send them before every write, and a numbered transaction would
 * make the coordinator commit each refusal. So one read first finds the indexes that exist. If that read fails, the
 * transactions deal with the cause.
 */
export function* runCreations(caller: Caller, first: Command): Task {
  const { upstream } = caller;
  const commands = gather(caller, [first], BATCH_COMMANDS_MAX, ({ kind }) => kind === "createIndex");
  const existing = new Set<string>();
  if (upstream.isCurrent) {
    upstream.send(LIST);
    const [list] = (yield* upstream.exchange(1, { hedging: "cheap" })).replies;
    if (list !== undefined && !isError(list)) for (const name of elementsOf(list)) existing.add(latin1(bulkOf(name)));
  }
  for (const command of commands) {
    if (existing.has(latin1(command.args[0] as Uint8Array))) deliver(caller, command, EXISTS);
    else {
      // Later commands must not be answered from a read that is older than this write.
      existing.clear();
      yield* runAlone(caller, command);
    }
  }
}
