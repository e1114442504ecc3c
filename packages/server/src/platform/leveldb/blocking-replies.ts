import { type MessagePort, receiveMessageOnPort } from "node:worker_threads";
import type { Reply } from "./messages.ts";

type BlockingReply = Extract<Reply, { readonly kind: "readNow" }>;

/** The main thread asks this often whether it should go on waiting. */
const WAIT_STEP_MS = 10;

/**
 * One end of the channel for the replies to blocking reads. They have a port of their own, because the main thread must
 * not take other replies while a command is running.
 */
export interface BlockingChannel {
  readonly port: MessagePort;
  /** The number of replies that have been posted. */
  readonly count: Int32Array;
}

export function postBlockingReply({ port, count }: BlockingChannel, reply: BlockingReply): void {
  port.postMessage(reply, [reply.bytes.buffer as ArrayBuffer]);
  Atomics.add(count, 0, 1);
  Atomics.notify(count, 0);
}

/**
 * Blocks until the reply to request `id` has come or `keepWaiting` returns false. Replies to earlier requests are
 * dropped.
 */
export function awaitBlockingReply(
  { port, count }: BlockingChannel,
  id: number,
  keepWaiting: () => boolean,
): Uint8Array | undefined {
  while (true) {
    const seen = Atomics.load(count, 0);
    const reply = receiveMessageOnPort(port)?.message as BlockingReply | undefined;
    if (reply?.id === id) return reply.bytes;
    if (reply === undefined && Atomics.wait(count, 0, seen, WAIT_STEP_MS) === "timed-out" && !keepWaiting())
      return undefined;
  }
}
