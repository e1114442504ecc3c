import { type MessagePort, receiveMessageOnPort } from "node:worker_threads";
import type { Reply } from "./messages.ts";

type BlockingReply = Extract<Reply, { readonly kind: "readNow" }>;

/** The main thread asks this often whether it should go on waiting. */
const WAIT_STEP_MS = 10;
/** After this long without a reply the disk may hang, so no read blocks the main thread until the engine replies. */
const SILENT_MS_MAX = 1_000;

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

/** The main thread's end of the channel. */
export class BlockingReplies {
  readonly #channel: BlockingChannel;
  /** For how long all reads together have waited since the last reply. */
  #silentMs = 0;

  constructor(channel: BlockingChannel) {
    this.#channel = channel;
  }

  /**
   * Blocks until the reply to request `id` has come, `keepWaiting` returns false, or the engine has been silent for too
   * long. Replies to earlier requests are dropped.
   */
  await(id: number, keepWaiting: () => boolean): Uint8Array | undefined {
    const { port, count } = this.#channel;
    while (true) {
      const seen = Atomics.load(count, 0);
      const reply = receiveMessageOnPort(port)?.message as BlockingReply | undefined;
      if (reply !== undefined) {
        this.#silentMs = 0;
        if (reply.id === id) return reply.bytes;
      } else if (this.#silentMs >= SILENT_MS_MAX) return undefined;
      else if (Atomics.wait(count, 0, seen, WAIT_STEP_MS) === "timed-out") {
        this.#silentMs += WAIT_STEP_MS;
        if (!keepWaiting()) return undefined;
      }
    }
  }
}
