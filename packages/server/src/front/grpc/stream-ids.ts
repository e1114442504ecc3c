import type { Http2Session, ServerHttp2Stream } from "node:http2";
import type { ServerInterceptingCallInterface } from "@grpc/grpc-js";

/** Half of a connection's stream ids, which end at 2^31. A client uses every second one. */
const STREAM_ID_MAX = 2 ** 30;

const retired = new WeakSet<Http2Session>();

/**
 * Sends GOAWAY before a connection runs out of stream ids, so that the client opens another one. A grpc-js client would
 * keep it, and fail all calls from then on. Open calls continue, and gRPC repeats those that the node has not read.
 * `call` must be the object that grpc-js passes to the first interceptor, whose private field `PartialRequests` checks.
 */
export function retireOldConnection(call: ServerInterceptingCallInterface): void {
  const { id = 0, session } = (call as unknown as { readonly stream: ServerHttp2Stream }).stream;
  if (id < STREAM_ID_MAX || session === undefined || retired.has(session)) return;
  retired.add(session);
  session.goaway();
}
