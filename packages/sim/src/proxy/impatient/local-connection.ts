import { RespReplyParser, type RespValue } from "@sherd/client/protocol";
import type { KeyWrite } from "../../checkers/index.ts";
import type { SimProxy } from "../sim-proxy.ts";

const REPLY_MS = 0.05;
/**
 * Before a close arrives, a proxy holds later writes back only for a client that has waited this long. Otherwise it would
 * have to run all writes on a key one after the other.
 */
const OVERDUE_MS = 200;
/** A proxy takes a close after 200 ms for a timeout, but counts that time in ticks. */
const TIMEOUT_MS = 260;

/**
 * A connection to a proxy on the client's own host. The bytes of all such connections reach the proxy in the order in
 * which they were sent, but a close may be late.
 */
export class LocalConnection {
  readonly #proxy: SimProxy;
  #served: ReturnType<SimProxy["accept"]>;
  /** When the proxy has last read or written. It is infinite while the proxy has unread input. */
  #activeMs = 0;
  #isClosed = false;
  #hasCloseArrived = false;
  readonly #moments = { closed: 0, noticed: Number.POSITIVE_INFINITY, finished: Number.POSITIVE_INFINITY };

  /** `onBroken` is called if the proxy closes the connection first. */
  constructor(proxy: SimProxy, onReply: (reply: RespValue) => void, onBroken: () => void) {
    const { world, process } = proxy;
    const replies = new RespReplyParser();
    this.#proxy = proxy;
    const close = (): void => {
      this.#moments.finished = world.moment();
      world.after(REPLY_MS, () => {
        process.run(() => this.#reset());
        if (!this.#isClosed) onBroken();
      });
    };
    const write = (bytes: Uint8Array): boolean => {
      this.#activeMs = world.nowMs;
      const values = replies.push(bytes.slice());
      world.after(REPLY_MS, () => {
        if (this.#hasCloseArrived) process.run(() => this.#reset());
        for (const value of values) if (!this.#isClosed) onReply(value);
      });
      return true;
    };
    const socket = { remoteAddress: "client:1", localAddress: "proxy:1", pendingBytes: 0, pause() {}, resume() {} };
    process.run(() => {
      this.#served = proxy.accept({ ...socket, write, close, destroy: close });
    });
  }

  get hasTimedOut(): boolean {
    return this.#proxy.world.nowMs - this.#activeMs >= TIMEOUT_MS;
  }

  send(bytes: Uint8Array): void {
    this.#activeMs = Number.POSITIVE_INFINITY;
    this.#proxy.process.run(() => {
      this.#activeMs = this.#proxy.world.nowMs;
      this.#served?.onData(bytes);
    });
  }

  /**
   * The close arrives after `delayMs` if a reply is overdue, and otherwise at once. Without `isReset`, the proxy sees only
   * the end of its input, and learns the rest when it writes.
   */
  close(delayMs: number, isReset: boolean): NonNullable<KeyWrite["abandoned"]> {
    const { world, process } = this.#proxy;
    const moments = this.#moments;
    moments.closed = world.moment();
    const isOverdue = world.nowMs - this.#activeMs >= OVERDUE_MS;
    const arrive = (): void => {
      this.#hasCloseArrived = true;
      moments.noticed = world.moment();
      process.run(() => (isReset ? this.#reset() : this.#served?.onEnd()));
    };
    this.#isClosed = true;
    if (delayMs === 0 || !isOverdue) arrive();
    else world.after(delayMs, arrive);
    return moments;
  }

  #reset(): void {
    this.#served?.onClose();
    this.#served = undefined;
  }
}
