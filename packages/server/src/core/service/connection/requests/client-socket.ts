/** The socket of a connection. `front/resp` implements it for TCP, and tests use a fake. */
export interface ClientSocket {
  /** The client's `host:port`, for CLIENT LIST. */
  readonly remoteAddress: string;
  /**
   * True if the client is known to be on another host. `remoteAddress` may still be the loopback address of a proxy.
   */
  readonly isRemote?: boolean;
  /** The node's `host:port`. */
  readonly localAddress: string;
  /**
   * Sends bytes after all earlier ones. Returns true if the caller may reuse the buffer, and false if the socket now
   * owns it.
   */
  write(bytes: Uint8Array): boolean;
  /** The bytes written that the kernel has not accepted yet. `Connection.onDrain` is called when none are left. */
  readonly pendingBytes: number;
  /** Stops calls of `Connection.onData` until `resume`. One chunk that was already read may still be delivered. */
  pause(): void;
  resume(): void;
  /** Closes the node's side once all output has been sent. */
  close(): void;
  /** Closes the socket immediately. Unsent output is lost. */
  destroy(): void;
}
