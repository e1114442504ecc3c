import { keySlot } from "@sherd/client/protocol";
import { assert, latin1, latin1Bytes, type Slot, slot as toSlot } from "sherd/core/base";
import { type CommandSpec, commandByName, type Reply } from "sherd/core/execution/commands";
import type { Request } from "sherd/core/node";
import { executeOrCoordinate } from "sherd/core/service/keyspace";
import type { Command, Operation } from "../checkers/index.ts";
import { type Exposure, needsExcuse, outcomeOf } from "../excuses/index.ts";
import type { SimHost } from "../node/index.ts";
import { Violation } from "../world/index.ts";

export const slotOf = (key: string): Slot => toSlot(keySlot(latin1Bytes(key)));

/** Returns the whole text of an error, as a client sees it. */
export const errorOf = ({ kind, text }: { readonly kind: string; readonly text: string }): string => `${kind} ${text}`;

function command(name: string): CommandSpec {
  const spec = commandByName(latin1Bytes(name));
  if (spec === undefined) throw new RangeError(`there is no command ${name}`);
  return spec;
}

/** Returns the arguments that follow the command name. */
export function argsOf(command: Command): Uint8Array[] {
  if (command.kind === "mset") return command.keys.flatMap((key) => [latin1Bytes(key), latin1Bytes(command.value)]);
  const args = command.keys.map(latin1Bytes);
  if (command.kind === "set" || command.kind === "append") args.push(latin1Bytes(command.value));
  if (command.kind === "set" && command.only !== undefined) args.push(latin1Bytes(command.only));
  if (command.kind === "set" && command.expiresMs !== undefined) {
    args.push(latin1Bytes("px"), latin1Bytes(String(command.expiresMs)));
  }
  return args;
}

/** Submits an operation other than a transaction directly to a node. `answered` is called at most once. */
export function call(host: SimHost, operation: Operation, redirect: boolean, answered: (reply: Reply) => void): void {
  assert(operation.kind !== "exec", "a transaction needs a connection that queues it");
  const args = argsOf(operation);
  let completed = false;
  const { referee } = host;
  const [slot, fromMs] = [slotOf(operation.keys[0] as string), referee?.world.nowMs ?? 0];
  const request: Request = {
    spec: command(operation.kind),
    args,
    slot,
    redirect,
    allowStale: false,
    complete: (reply) => {
      if (completed) throw new Violation("a request gets at most one reply", `#${operation.id} got a second reply`);
      completed = true;
      // In production the arguments are views of a socket buffer that is reused after the reply. Overwriting them
      // exposes code that keeps them without copying.
      for (const arg of args) arg.fill(0xcc);
      if (referee !== undefined && reply.type === "error" && needsExcuse(errorOf(reply))) {
        const period = { fromMs, untilMs: referee.world.nowMs };
        const groups = referee.groupsFor([slot], period);
        referee.require({ ...period, groups, host: host.name, command: operation.kind, error: errorOf(reply) });
      }
      answered(reply);
    },
  };
  if (host.node !== undefined) executeOrCoordinate(host.node, request);
}

/** Derives an operation's outcome from its reply, and stores the result in the operation. */
export function interpretReply(
  operation: Operation,
  reply: Reply,
  exposures: readonly Exposure[] = ["faults"],
): "done" | "refused" | "unknown" {
  if (reply.type === "error") {
    const outcome = reply.kind === "MOVED" ? "refused" : outcomeOf(errorOf(reply), exposures);
    if (outcome !== undefined) return outcome;
    throw new Violation("only expected errors are returned", `#${operation.id} ${operation.kind}: ${errorOf(reply)}`);
  }
  if (!takeResult(operation, reply)) {
    throw new Violation("replies match their commands", `#${operation.id} ${operation.kind}: ${JSON.stringify(reply)}`);
  }
  return "done";
}

function takeResult(operation: Operation, reply: Reply): boolean {
  if (operation.kind !== "exec") return takeAnswer(operation, reply);
  const { commands, watched } = operation;
  operation.result = reply.type === "array" ? 1 : 0;
  if (reply.type !== "array") return reply.type === "nil" && watched.length > 0;
  return (
    reply.items.length === commands.length && commands.every((one, at) => takeAnswer(one, reply.items[at] as Reply))
  );
}

function takeAnswer(command: Command, reply: Reply): boolean {
  switch (command.kind) {
    case "set":
      if (reply.type === "nil" ? command.only === undefined : reply.type !== "simple" || reply.text !== "OK") {
        return false;
      }
      command.result = reply.type === "nil" ? 0 : 1;
      return true;
    case "get":
      if (reply.type !== "nil" && reply.type !== "bulk") return false;
      command.result = reply.type === "nil" ? null : latin1(reply.bytes);
      return true;
    case "mset":
    case "flush":
      return reply.type === "simple" && reply.text === "OK";
    case "mget":
      if (reply.type !== "array" || reply.items.length !== command.keys.length) return false;
      command.result = reply.items.map((item) => (item.type === "bulk" ? latin1(item.bytes) : null));
      return reply.items.every(({ type }) => type === "bulk" || type === "nil");
    default:
      if (reply.type !== "integer") return false;
      command.result = Number(reply.value);
      return true;
  }
}
