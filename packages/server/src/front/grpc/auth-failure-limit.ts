import type { Socket } from "node:net";
import { AUTH_FAILURES_MAX } from "../../core/base/index.ts";

interface Peer {
  readonly socket: Socket;
  /**
   * The number of wrong passwords since the last correct one. A proxy may send many users' calls over one connection.
   */
  failures: number;
}

/** Closes connections that send too many wrong passwords, as the RESP ports do. */
export class AuthFailureLimit {
  readonly #peers: Map<string, Peer> = new Map();

  opened(socket: Socket): void {
    const key = `${socket.remoteAddress}:${socket.remotePort}`;
    const peer: Peer = { socket, failures: 0 };
    this.#peers.set(key, peer);
    socket.once("close", () => {
      if (this.#peers.get(key) === peer) this.#peers.delete(key);
    });
  }

  /** `peer` is the result of the call's `getPeer`. */
  succeeded(peer: string): void {
    const known = this.#peers.get(peer);
    if (known !== undefined) known.failures = 0;
  }

  failed(peer: string): void {
    const known = this.#peers.get(peer);
    if (known === undefined) return;
    known.failures += 1;
    // Wait one event-loop iteration, so that the pending replies are still sent.
    if (known.failures === AUTH_FAILURES_MAX) setImmediate(() => known.socket.destroy());
  }
}
