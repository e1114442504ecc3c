import type { Connection, ConnectionHandler } from "sherd/core/env";
import type { ClientSocket, Connection as Served } from "sherd/core/service/connection";

/** A node's end of a connection from a proxy. It does the job of `front/resp`, including backpressure. */
export class NodeSocket implements ClientSocket, ConnectionHandler {
  readonly remoteAddress: string;
  readonly localAddress = "node:1";
  pendingBytes = 0;
  served: Served | undefined;
  readonly #connection: Connection;
  readonly #later: (event: () => void) => void;
  readonly #isHalfOpen: boolean;
  #unsent: Uint8Array[] = [];
  #isFull = false;
  #isClosing = false;
  /** Nothing can be sent any more. */
  #isOver = false;

  /**
   * `later` runs an event in the node's process. With `isHalfOpen`, the node first sees only the end of its input when the
   * proxy closes the connection, and learns the rest when it writes.
   */
  constructor(connection: Connection, later: (event: () => void) => void, isHalfOpen: boolean) {
    this.remoteAddress = connection.remote;
    this.#connection = connection;
    this.#later = later;
    this.#isHalfOpen = isHalfOpen;
  }

  write(bytes: Uint8Array): boolean {
    if (this.#isOver) this.destroy();
    else {
      this.#unsent.push(bytes.slice());
      this.pendingBytes += bytes.length;
      this.#flush();
    }
    return true;
  }

  #flush(): void {
    while (!this.#isFull && this.#unsent.length > 0)
      this.#isFull = !this.#connection.write(this.#unsent.shift() as Uint8Array);
    if (this.#isFull) return;
    this.pendingBytes = 0;
    if (this.#isClosing) this.destroy();
  }

  pause(): void {
    this.#connection.pause();
  }

  resume(): void {
    this.#connection.resume();
  }

  close(): void {
    this.#isClosing = true;
    this.#flush();
  }

  destroy(): void {
    this.#end();
    this.#later(() => this.served?.onClose());
  }

  #end(): void {
    this.#isOver = true;
    this.#isFull = false;
    this.#unsent = [];
    this.pendingBytes = 0;
    this.#connection.close();
  }

  // --- Events of the connection

  onOpen(): void {}

  onData(bytes: Uint8Array): void {
    this.served?.onData(bytes.slice());
  }

  onDrain(): void {
    this.#isFull = false;
    this.#flush();
    if (this.pendingBytes === 0) this.served?.onDrain();
  }

  onClose(): void {
    const isReset = !this.#isHalfOpen || this.#isFull;
    this.#end();
    if (isReset) this.served?.onClose();
    else this.served?.onEnd();
  }
}
