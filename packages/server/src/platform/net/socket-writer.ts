import { writeSync } from "node:fs";
import type { Socket } from "node:net";

const NO_DESCRIPTOR = -1;

/**
 * A fast path for socket writes. While the socket's stream has nothing buffered, bytes go directly to the file
 * descriptor, which avoids the objects and the callback that the stream allocates per write. Whatever the kernel does
 * not accept goes to the stream.
 */
export class SocketWriter {
  readonly #socket: Socket;
  readonly #written: (() => void) | undefined;
  #descriptor: number | undefined;

  /** `written` is called when bytes that had to go through the stream have been sent. */
  constructor(socket: Socket, written?: () => void) {
    this.#socket = socket;
    this.#written = written;
  }

  /**
   * Writes to the connected socket. Returns true if nothing is left buffered, so that the caller may reuse the bytes.
   */
  write(bytes: Uint8Array): boolean {
    const socket = this.#socket;
    // Check `writable` first: the descriptor of a destroyed socket may already belong to another file.
    const taken = socket.writable && socket.writableLength === 0 ? this.#writeNow(bytes) : 0;
    if (taken < bytes.length) socket.write(taken === 0 ? bytes : bytes.subarray(taken), this.#written);
    return socket.writableLength === 0;
  }

  #writeNow(bytes: Uint8Array): number {
    this.#descriptor ??= descriptorOf(this.#socket);
    if (this.#descriptor < 0) return 0;
    try {
      return writeSync(this.#descriptor, bytes, 0, bytes.length);
    } catch (error) {
      // If the socket is full or broken, the stream waits or reports the error.
      if ((error as NodeJS.ErrnoException).syscall === "write") return 0;
      throw error;
    }
  }
}

/** Returns a negative number if writes must not bypass the stream (TLS), or if Node exposes no descriptor (Windows). */
function descriptorOf(socket: Socket): number {
  if ("encrypted" in socket) return NO_DESCRIPTOR;
  return (socket as unknown as { _handle?: { fd?: number } | null })._handle?.fd ?? NO_DESCRIPTOR;
}
