import { ServerInterceptingCall, type ServerInterceptor } from "@grpc/grpc-js";
import { assert } from "../../core/base/index.ts";
import { UNAUTHENTICATED_MESSAGE_BYTES_MAX } from "./limits.ts";

/**
 * Private fields of a grpc-js call. The library has one message size limit for all services. Without a smaller limit
 * for the services that need no password, each stream of an unauthenticated client could hold megabytes of a message
 * that never completes. The library version is pinned, and a test sends an oversized message.
 */
interface GrpcCallInternals {
  maxReceiveMessageSize: number;
  readonly decoder: { maxReadMessageLength: number };
}

/** Limits the compressed and the uncompressed size of messages to the services that need no password. */
export const limitUnauthenticatedCall: ServerInterceptor = (_method, call) => {
  const inner = call as unknown as GrpcCallInternals;
  assert(typeof inner.decoder.maxReadMessageLength === "number", "a grpc-js call has the private field `decoder`");
  inner.decoder.maxReadMessageLength = UNAUTHENTICATED_MESSAGE_BYTES_MAX;
  inner.maxReceiveMessageSize = UNAUTHENTICATED_MESSAGE_BYTES_MAX;
  return new ServerInterceptingCall(call);
};
