import type { handleUnaryCall, Server, ServerUnaryCall, ServiceDefinition } from "@grpc/grpc-js";
import { REQUEST_LIMITS } from "../../../core/base/index.ts";
import {
  type Reply,
  closeSession as SESSION_CLOSE,
  openSession as SESSION_OPEN,
} from "../../../core/execution/commands/index.ts";
import type { NodeApi } from "../../../core/node/index.ts";
import type { Calls } from "../calls.ts";
import { BATCH_OPERATIONS_MAX } from "../limits.ts";
import type { Proto } from "../protos.ts";
import type { BatchReply } from "./batch.ts";
import { Batches, type BatchRequest } from "./batches.ts";
import { errorOf } from "./failure.ts";
import { withListLimit } from "./long-lists.ts";
import { ANY_COMMAND, OPERATIONS, type Operation } from "./operations.ts";
import { type OutcomeReceiver, type RunningCall, receiverFor, resultOfFailure, runOperation } from "./outcome.ts";
import { scanHandler } from "./scan.ts";
import { closeSession, openSession } from "./sessions.ts";

const NAME = "sherd.v1.Store";

const sessionMessage = (reply: Reply): { session: Uint8Array } | undefined =>
  reply.type === "bulk" ? { session: reply.bytes } : undefined;

type Handler<In, Out> = (call: ServerUnaryCall<In, Out>, receiver: OutcomeReceiver<Out>) => RunningCall | undefined;

const withListLimits = ({ Command, Batch, ...others }: ServiceDefinition): ServiceDefinition => ({
  ...others,
  Command: withListLimit(Command as ServiceDefinition[string], REQUEST_LIMITS.argumentsMax),
  Batch: withListLimit(Batch as ServiceDefinition[string], BATCH_OPERATIONS_MAX),
});

/** Adds the service `sherd.v1.Store`. */
export function addStore(server: Server, proto: Proto, node: NodeApi, calls: Calls): void {
  function unary<In, Out>(method: string, run: Handler<In, Out>): handleUnaryCall<In, Out> {
    return (call, callback) => {
      const { key } = call.request as { readonly key?: Uint8Array };
      const finished = calls.startTiming(`${NAME}/${method}`, key?.length ?? 0);
      const running = run(call, {
        done: (message, result) => {
          callback(null, message);
          finished(result);
        },
        failed: (failure) => {
          callback(errorOf(failure));
          finished(resultOfFailure(failure));
        },
      });
      call.on("cancelled", () => {
        if (running?.abandon() === true) finished("CANCELLED");
      });
    };
  }
  const batches = new Batches(calls);
  const operation = <In, Out>(method: string, of: Operation<In, Out>): handleUnaryCall<In, Out> =>
    unary(method, (call, receiver) => runOperation(calls, call, of, call.request, receiver));

  server.addService(withListLimits(proto.services.get(NAME) as ServiceDefinition), {
    Get: operation("Get", OPERATIONS.get),
    Put: operation("Put", OPERATIONS.put),
    Delete: operation("Delete", OPERATIONS.delete),
    Increment: operation("Increment", OPERATIONS.increment),
    Command: operation("Command", ANY_COMMAND),
    Batch: unary<BatchRequest, BatchReply>("Batch", (call, receiver) => batches.run(call, call.request, receiver)),
    Scan: scanHandler(calls, `${NAME}/Scan`),
    OpenSession: unary<object, { session: Uint8Array }>("OpenSession", (call, receiver) =>
      calls.runWork(
        call,
        { spec: SESSION_OPEN, args: [] },
        () => openSession(node),
        receiverFor(sessionMessage, receiver),
      ),
    ),
    CloseSession: unary<{ session: Buffer }, object>("CloseSession", (call, receiver) => {
      const work = () => closeSession(node, call.request.session);
      return calls.runWork(
        call,
        { spec: SESSION_CLOSE, args: [] },
        work,
        receiverFor(() => ({}), receiver),
      );
    }),
  });
}
