import { encodeCommand } from "@sherd/client/protocol";
import { concatBytes, latin1Bytes } from "sherd/core/base";
import type { Reply } from "sherd/core/execution/commands";
import { type Command, describe, type Operation, type Watched } from "../checkers/index.ts";
import { needsExcuse } from "../excuses/index.ts";
import { Violation } from "../world/index.ts";
import { argsOf, errorOf, interpretReply } from "./call.ts";

/**
 * An operation in flight on a connection. Its preamble (WATCH, or MULTI and the queued commands) gets separate replies,
 * each of which is OK, QUEUED or an error.
 */
export class Transmission {
  readonly operation: Operation;
  /** Whether a WATCH of the operation's keys precedes it. */
  readonly watches: boolean;
  readonly bytes: Uint8Array;
  #before: number;
  /** The first error reply to the preamble. */
  #error: (Reply & { readonly type: "error" }) | undefined;

  /** `once` is the SHERD.ONCE prefix with its arguments, if the operation is sent in a session. */
  constructor(operation: Operation, watches: boolean, once: readonly string[] = []) {
    this.operation = operation;
    this.watches = watches;
    const before = commandsBefore(operation, watches);
    const own = operation.kind === "exec" ? ["EXEC"] : argvOf(operation);
    this.#before = before.length;
    this.bytes = concatBytes([...before, [...once, ...own]].map(encodeCommand));
  }

  /** Consumes a reply. Returns the outcome, or undefined if the operation's own reply is still outstanding. */
  take(reply: Reply): ReturnType<typeof interpretReply> | undefined {
    if (this.#before > 0) {
      this.#before -= 1;
      if (reply.type === "error") this.#error ??= reply;
      else if (reply.type !== "simple") this.#unexpectedReply(reply);
      return undefined;
    }
    if (reply.type !== "error" || reply.kind !== "EXECABORT") return interpretReply(this.operation, reply);
    // EXEC itself was refused, for example because the transaction started before the node had loaded its ACL.
    if (needsExcuse(errorOf(reply))) return interpretReply(this.operation, reply);
    // Otherwise, EXECABORT is valid only if a command could not be queued.
    return this.#error === undefined ? this.#unexpectedReply(reply) : interpretReply(this.operation, this.#error);
  }

  /** Returns the error of the preamble or else of this reply, if there is one. */
  errorIn(reply: Reply): { readonly kind: string; readonly text: string } | undefined {
    return this.#error ?? (reply.type === "error" ? reply : undefined);
  }

  /** Returns the values that the operation read, if the WATCH of its keys succeeded. */
  watched(): Watched[] | undefined {
    const { operation } = this;
    if (!this.watches || this.#error !== undefined || operation.outcome !== "done") return undefined;
    const values = operation.kind === "mget" ? operation.result : [operation.kind === "get" ? operation.result : null];
    return operation.keys.map((key, at) => ({ key, value: values[at] ?? null, since: operation.began }));
  }

  #unexpectedReply(reply: Reply): never {
    throw new Violation("replies match their commands", `${describe(this.operation)}: ${JSON.stringify(reply)}`);
  }
}

type Argv = [string, ...Uint8Array[]];

const argvOf = (command: Command): Argv => [command.kind, ...argsOf(command)];

function commandsBefore(operation: Operation, watches: boolean): Argv[] {
  if (watches) return [["WATCH", ...operation.keys.map(latin1Bytes)]];
  return operation.kind === "exec" ? [["MULTI"], ...operation.commands.map(argvOf)] : [];
}
