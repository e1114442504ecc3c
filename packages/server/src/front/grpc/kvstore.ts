import { isUtf8 } from "node:buffer";
import { type handleUnaryCall, type Server, status } from "@grpc/grpc-js";
import { EMPTY_BYTES, utf8Bytes } from "../../core/base/index.ts";
import { type CommandSpec, type ErrorReply, err, errorReply, type Reply } from "../../core/execution/commands/index.ts";
import { type Calls, resultOf } from "./calls.ts";
import { DEL, GET, SET } from "./commands.ts";
import {
  type KeyMessage,
  type KeyValueMessage,
  kvStoreService,
  type StatusMessage,
  type ValueMessage,
} from "./service.ts";

const NOT_UTF8 = err("the key or value is not UTF-8, which this service requires");
const VALUE_NOT_UTF8 = err("the value is not UTF-8, so this service cannot return it; read it over RESP");

/** Returns `ERROR: ` followed by the RESP error text. The generic prefix ERR is left out. */
function errorText(reply: Reply): Uint8Array {
  const error: ErrorReply =
    reply.type === "error" ? reply : errorReply("ERR", `unexpected answer of type ${reply.type}`);
  return utf8Bytes(error.kind === "ERR" ? `ERROR: ${error.text}` : `ERROR: ${error.kind} ${error.text}`);
}

function valueMessage(reply: Reply): ValueMessage {
  if (reply.type === "nil") return { Success: true, Exists: false, Data: EMPTY_BYTES };
  if (reply.type !== "bulk") return { Success: false, Exists: false, Data: errorText(reply) };
  if (!isUtf8(reply.bytes)) return { Success: false, Exists: false, Data: errorText(VALUE_NOT_UTF8) };
  return { Success: true, Exists: true, Data: reply.bytes };
}

const statusMessage = (reply: Reply): StatusMessage =>
  reply.type === "error" ? { Success: false, Error: errorText(reply) } : { Success: true, Error: EMPTY_BYTES };

const textOnly = (args: readonly Uint8Array[]): ErrorReply | undefined =>
  args.every((arg) => isUtf8(arg)) ? undefined : NOT_UTF8;

export function addKvStore(server: Server, calls: Calls): void {
  function run<In, Out>(
    method: "Get" | "Put" | "Delete",
    spec: CommandSpec,
    argsOf: (message: In) => [key: Uint8Array, ...Uint8Array[]],
    messageOf: (reply: Reply) => Out,
  ): handleUnaryCall<In, Out> {
    return (call, callback) => {
      const args = argsOf(call.request);
      const finished = calls.startTiming(method, args[0].length);
      const running = calls.run(
        call,
        { spec, args, check: textOnly },
        {
          reply: (reply) => {
            callback(null, messageOf(reply));
            finished(resultOf(reply));
          },
          refuse: (refusal) => {
            callback(refusal);
            finished(status[refusal.code]);
          },
        },
      );
      call.on("cancelled", () => {
        if (running?.abandon() === true) finished("CANCELLED");
      });
    };
  }

  server.addService(kvStoreService, {
    Get: run<KeyMessage, ValueMessage>("Get", GET, ({ Data }) => [Data], valueMessage),
    Put: run<KeyValueMessage, StatusMessage>("Put", SET, ({ Key, Value }) => [Key, Value], statusMessage),
    Delete: run<KeyMessage, StatusMessage>("Delete", DEL, ({ Data }) => [Data], statusMessage),
  });
}
