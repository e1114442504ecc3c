import type { Socket } from "node:net";

/** How long a client may take to read its last output and close its side. */
const LINGER_MS = 1_000;
/**
 * The maximum number of lingering sockets per port. They no longer count as connections, but each holds a file
 * descriptor.
 */
const LINGERING_MAX = 1_000;

/**
 * Implements a lingering close for sockets whose output is complete but whose clients have not closed yet. Further
 * input is read and discarded, because closing a socket with unread input resets the connection, which can lose the
 * last output.
 */
export class LingeringSockets {
  /** The sockets with their timeouts, oldest first. */
  readonly #sockets: Map<Socket, NodeJS.Timeout> = new Map();

  add(socket: Socket): void {
    const [oldest] = this.#sockets.keys();
    if (oldest !== undefined && this.#sockets.size >= LINGERING_MAX) this.#destroy(oldest);
    this.#sockets.set(
      socket,
      setTimeout(() => this.#destroy(socket), LINGER_MS),
    );
    socket.once("close", () => this.#forget(socket));
    socket.resume();
  }

  #destroy(socket: Socket): void {
    this.#forget(socket);
    socket.destroy();
  }

  #forget(socket: Socket): void {
    clearTimeout(this.#sockets.get(socket));
    this.#sockets.delete(socket);
  }
}
