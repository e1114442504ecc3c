import { writeSync } from "node:fs";
import type { Socket } from "node:net";

const NO_DESCRIPTOR = -1;

/**
 * Writes to a socket. While nothing waits in its stream, bytes go straight to the system, which mostly takes all of them: the stream would make
 * several objects and a callback for each write. It gets what the system does not take.
 */
export class SocketWriter {
  readonly #socket: Socket;
  readonly #written: (() => void) | undefined;
  #descriptor: number | undefined;

  /** `written`: called when bytes have left that the stream had to take. */
  constructor(socket: Socket, written?: () => void) {
    this.#socket = socket;
    this.#written = written;
  }

  /** Of a socket that is connected. True: nothing waits, and the bytes are the caller's again. */
  write(bytes: Uint8Array): boolean {
    const socket = this.#socket;
    // The descriptor of a socket that was destroyed may be another file's by now.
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
      // A socket that is full, or broken, is the stream's to wait for, or to report.
      if ((error as NodeJS.ErrnoException).syscall === "write") return 0;
      throw error;
    }
  }
}

/** Below 0 where bytes must not pass the stream by (TLS), or Node has none to tell (Windows). */
function descriptorOf(socket: Socket): number {
  if ("encrypted" in socket) return NO_DESCRIPTOR;
  return (socket as unknown as { _handle?: { fd?: number } | null })._handle?.fd ?? NO_DESCRIPTOR;
}
