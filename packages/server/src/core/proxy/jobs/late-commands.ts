/**
 * PUBLISH, PING, ECHO and TIME use no keys, so they end no round. They are sent together after it, on the client's own
 * connection. A message therefore follows the writes before it, but also some that the client has sent later.
 */

import { coverageProbe } from "../../base/index.ts";
import type { Task } from "../client/index.ts";
import type { Command, Frame } from "../wire/index.ts";
import type { Caller } from "./caller.ts";
import { readAtHome } from "./reads.ts";

/** Sends the job's commands that have no reply from the round's parts, and completes `replies`. */
export function* runLateCommands(caller: Caller, replies: (Frame | undefined)[]): Task {
  const commandAt = (at: number): Command => caller.input.taken[at] as Command;
  const late = replies.flatMap((reply, at) => (reply === undefined ? [at] : []));
  const isMessage = (at: number): boolean => commandAt(at).kind === "publish";
  const messages = late.filter(isMessage);
  // A node pipelines only consecutive messages, and none must be repeated because another command has failed.
  const ordered = [...messages, ...late.filter((at) => !isMessage(at))];
  if (messages.length > 0) caller.input.isPinned = true;
  if (messages.length > 0 && replies.length > late.length) coverageProbe("proxy: messages follow their round");
  let done = 0;
  yield* readAtHome(caller, ordered.map(commandAt), (_caller, _command, reply) => {
    replies[ordered[done] as number] = reply;
    done += 1;
  });
}
