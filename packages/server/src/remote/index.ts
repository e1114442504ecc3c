/**
 * remote: the client interface of the command-line tools, with put, get and delete over RESP or gRPC.
 *
 * Invariants
 * - Every call gets exactly one reply, and never synchronously.
 * - A failure is a reply with a kind, never an exception, because the tools count and compare failures.
 * - Keys and values are bytes. The gRPC service takes strings, so data that is not UTF-8 fails without being sent.
 *
 * This module does not retry operations that may have taken effect, and knows nothing about workloads.
 */
import type { TargetAddress } from "./address.ts";
import { diagnosed } from "./diagnosis.ts";
import type { KeyValueTarget } from "./types.ts";

export { describeReply, type KeyValueTarget, type ReplyHandler, replyOf, type TargetReply } from "./types.ts";

/**
 * Opens a new connection. Rejects with SHERD_UNREACHABLE if no server responds, and with SHERD_TLS_MISMATCH if only one
 * side uses TLS. `warn` is called at most once, when a command starts to wait for a node that it was redirected to.
 */
export async function openTarget(address: TargetAddress, warn?: (text: string) => void): Promise<KeyValueTarget> {
  // Load only the libraries of the protocol in use.
  if (address.protocol === "grpc") {
    const { openGrpcTarget } = await import("./grpc.ts");
    return diagnosed(address, () => openGrpcTarget(address), "gRPC");
  }
  return (await import("./resp.ts")).openRespTarget(address, warn);
}
