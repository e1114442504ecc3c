/**
 * Byte streams between nodes. Each node has one instance, which is bound to the peer address before core starts, so
 * that an address in use is a startup error. Encryption and the authentication of connections are left to the
 * implementation and are invisible to core.
 */
export interface Network {
  /**
   * Starts accepting connections on this node's peer address. Called once. `accept` receives each open connection and
   * returns its handler.
   */
  listen(accept: (connection: Connection) => ConnectionHandler): void;
  /** Starts connecting to `host`, a name or an IP address. Do not write before `onOpen`. */
  dial(host: string, port: number, handler: ConnectionHandler): Connection;
}

export interface Connection {
  /** The remote address, for log and error messages. */
  readonly remote: string;
  /**
   * Returns true if the operating system accepted all bytes, so the caller may reuse the buffer. If it returns false,
   * the connection uses the buffer until `onDrain`, and nothing may be written until then. The caller must limit what
   * it queues.
   */
  write(bytes: Uint8Array): boolean;
  /** Stops reading, so that the sender gets backpressure. Data that has already been read may still be delivered. */
  pause(): void;
  resume(): void;
  /**
   * Closes the connection. Written data is still sent if the peer reads it soon. The handler receives no further
   * events.
   */
  close(): void;
}

/** These methods are never called from within a call to the connection or the network. */
export interface ConnectionHandler {
  /** The connection was established. Called for outgoing connections only. */
  onOpen(): void;
  /** `bytes` is valid only during the call. */
  onData(bytes: Uint8Array): void;
  /** A `write` that returned false has completed. */
  onDrain(): void;
  /** The last event. It is not delivered after `close`. */
  onClose(reason: CloseReason): void;
}

/**
 * - `refused`: the dialed address refused the connection, because no process listens there.
 * - `failed`: connecting failed for another reason (no route, unknown name, timeout).
 * - `ended`: an established connection was closed.
 */
export type CloseReason = "refused" | "failed" | "ended";
