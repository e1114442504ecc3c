import type { ServerHttp2Stream } from "node:http2";
import { type ServerInterceptingCallInterface, status } from "@grpc/grpc-js";
import { assert, PARTIAL_COMMAND_GROWTH_BYTES_MIN } from "../../core/base/index.ts";
import { FRAGMENT_OVERHEAD_BYTES, PARTIAL_BYTES_MAX, PARTIAL_SMALL_BYTES, PARTIAL_SMALL_BYTES_MAX } from "./limits.ts";

/**
 * Private fields of a grpc-js call. The library's API does not expose partially received messages. The library version
 * is pinned, and tests send messages that never complete.
 */
interface GrpcCallInternals {
  readonly stream: ServerHttp2Stream;
  readonly decoder: { write(part: Buffer): Buffer[] };
}

/** A call whose client has not finished sending. */
interface PartialRequest {
  readonly call: ServerInterceptingCallInterface;
  bytes: number;
  /** The value of `bytes` at the previous check. Undefined if the call started after that check. */
  bytesSeen: number | undefined;
}

/**
 * Bounds the total memory of partially received requests, and the time that each may stall. Otherwise a client that
 * sends part of a message and stops would hold that memory until it disconnects.
 */
export class PartialRequests {
  readonly #requests = new Set<PartialRequest>();
  readonly #bytesMax: number;
  #bytes = 0;

  /** `inputBytes` is the share of the memory budget for input. */
  constructor(inputBytes: number = PARTIAL_BYTES_MAX) {
    this.#bytesMax = Math.min(PARTIAL_BYTES_MAX, inputBytes);
  }

  /** `call` must be the object that grpc-js passes to the first interceptor. */
  watch(call: ServerInterceptingCallInterface): void {
    const { stream, decoder } = call as unknown as GrpcCallInternals;
    assert(
      typeof stream.close === "function" && typeof decoder.write === "function",
      "a grpc-js call has the private fields `stream` and `decoder`",
    );
    const request: PartialRequest = { call, bytes: 0, bytesSeen: undefined };
    this.#requests.add(request);
    const write = decoder.write.bind(decoder);
    decoder.write = (part) => {
      // An exception thrown here ends the call with RESOURCE_EXHAUSTED.
      if (this.#requests.has(request)) this.#grow(request, part.length + FRAGMENT_OVERHEAD_BYTES);
      return write(ownMemory(part));
    };
    const over = (): void => {
      if (this.#requests.delete(request)) this.#bytes -= request.bytes;
    };
    stream.once("end", over);
    stream.once("close", over);
    // A call that was ended early keeps its fragments until its stream is closed, which the client may never do.
    // Closing the stream synchronously would lose the status.
    stream.once("finish", () => {
      if (this.#requests.has(request)) setImmediate(() => stream.close());
    });
  }

  #grow(request: PartialRequest, bytes: number): void {
    request.bytes += bytes;
    this.#bytes += bytes;
    const small = request.bytes <= PARTIAL_SMALL_BYTES;
    if (this.#bytes > this.#bytesMax + (small ? PARTIAL_SMALL_BYTES_MAX : 0)) {
      throw new Error(
        "the node's memory for incoming requests is full; nothing was done, try again or raise memoryMib",
      );
    }
  }

  /**
   * Must be called every PARTIAL_COMMAND_CHECK_MS. Ends the calls that received less than
   * PARTIAL_COMMAND_GROWTH_BYTES_MIN since the last check.
   */
  check(): void {
    for (const request of this.#requests) {
      const { call, bytes, bytesSeen } = request;
      request.bytesSeen = bytes;
      if (bytesSeen === undefined || bytes - bytesSeen >= PARTIAL_COMMAND_GROWTH_BYTES_MIN) continue;
      call.sendStatus({
        code: status.DEADLINE_EXCEEDED,
        details: "the client stopped sending before its request was complete; nothing was done",
      });
    }
  }
}

/** Copies a fragment, which is a view of a whole socket read. Otherwise a single byte could keep 64 KiB alive. */
function ownMemory(part: Buffer): Buffer {
  const own = Buffer.allocUnsafeSlow(part.length);
  part.copy(own);
  return own;
}
