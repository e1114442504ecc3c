/**
 * PUBLISH, PING, ECHO and TIME use no keys, so they end no round. They are sent together after it, on the client's own
 * connection. A message therefore follows the writes before it, but also some that the client has sent later.
 */

import { concatBytes, coverageProbe, latin1Bytes } from "../../base/index.ts";
import type { Task } from "../client/index.ts";
import { type Command, elementsOf, type Frame, isError, startsWith } from "../wire/index.ts";
import type { Caller } from "./caller.ts";
import { readAtHome } from "./reads.ts";

export interface LateCommand {
  readonly command: Command;
  /** The place of its reply among those of the round. For a transaction's message, it is that of EXEC. */
  readonly at: number;
  /** The place of a transaction's message in the reply to EXEC. */
  readonly element?: number;
}

/** `replies` are those of the round's parts. A transaction publishes only if they show that it has committed. */
export function lateCommandsOf(commands: readonly Command[], replies: readonly (Frame | undefined)[]): LateCommand[] {
  const late: LateCommand[] = [];
  let multiAt: number | undefined;
  for (const [at, command] of commands.entries()) {
    const reply = replies[at];
    if (multiAt === undefined) {
      if (reply === undefined) late.push({ command, at });
      else if (command.kind === "multi" && !isError(reply)) multiAt = at;
    } else if (command.spec?.name === "exec") {
      if (startsWith(reply as Frame, "*"))
        for (const [element, queued] of commands.slice(multiAt + 1, at).entries())
          if (queued.kind === "publish") late.push({ command: queued, at, element });
      multiAt = undefined;
    }
  }
  return late;
}

/** Sends the commands, and completes `replies`. */
export function* runLateCommands(caller: Caller, late: readonly LateCommand[], replies: (Frame | undefined)[]): Task {
  const isMessage = ({ command }: LateCommand): boolean => command.kind === "publish";
  const messages = late.filter(isMessage);
  // A node pipelines only consecutive messages, and none must be repeated because another command has failed.
  const ordered = [...messages, ...late.filter((each) => !isMessage(each))];
  if (messages.length > 0) caller.input.isPinned = true;
  if (messages.length > 0 && replies.length > late.length) coverageProbe("proxy: messages follow their round");
  const results = new Map<number, Frame[]>();
  let done = 0;
  const commands = ordered.map(({ command }) => command);
  yield* readAtHome(caller, commands, (_caller, _command, reply) => {
    const { at, element } = ordered[done] as LateCommand;
    done += 1;
    if (element === undefined) replies[at] = reply;
    else {
      const elements = results.get(at) ?? elementsOf(replies[at] as Frame);
      elements[element] = reply;
      results.set(at, elements);
    }
  });
  for (const [at, elements] of results)
    replies[at] = concatBytes([latin1Bytes(`*${elements.length}\r\n`), ...elements]);
}
