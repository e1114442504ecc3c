import { connect, type Socket } from "node:net";

const FIRST_BYTES_MAX = 256;
/**
 * Timeout for a reply, with a margin for a host that the attack keeps busy. The longest wait by design is 30 s: the
 * gRPC server sends a keepalive ping after 20 s, and waits 10 s for the response.
 */
const REPLY_TIMEOUT_MS = 90_000;

/** A plain TCP connection that follows no protocol and ignores errors. */
export class RawSocket {
  readonly #socket: Socket;
  /** The number of bytes received. `firstBytes` holds the first of them. */
  receivedBytes = 0;
  firstBytes: Buffer = Buffer.alloc(0);
  open = false;
  readonly closed: Promise<void>;
  readonly opened: Promise<boolean>;

  /** Resolves when the connection is open or has been refused. */
  static async dial(host: string, port: number): Promise<RawSocket> {
    const socket = new RawSocket(host, port);
    await socket.opened;
    return socket;
  }

  constructor(host: string, port: number) {
    this.#socket = connect({ host, port, allowHalfOpen: true });
    this.opened = new Promise((resolve) => {
      this.#socket.once("connect", () => {
        this.open = true;
        resolve(true);
      });
      this.#socket.once("close", () => resolve(false));
    });
    this.closed = new Promise((resolve) =>
      this.#socket.once("close", () => {
        this.open = false;
        resolve();
      }),
    );
    // Attacks expect to be disconnected, and `closed` reports it.
    this.#socket.on("error", () => {});
    this.#socket.on("data", (chunk: Buffer) => {
      this.receivedBytes += chunk.length;
      if (this.firstBytes.length < FIRST_BYTES_MAX)
        this.firstBytes = Buffer.concat([this.firstBytes, chunk]).subarray(0, FIRST_BYTES_MAX);
    });
    // When the node half-closes the connection, close this side too.
    this.#socket.on("end", () => this.#socket.end());
  }

  /** Resolves when the kernel has accepted the bytes or the connection has closed. */
  async write(bytes: Uint8Array | string): Promise<void> {
    if (this.#socket.destroyed || this.#socket.write(bytes)) return;
    await Promise.race([new Promise<void>((resolve) => this.#socket.once("drain", resolve)), this.closed]);
  }

  /** Stops reading from the socket. */
  stopReading(): void {
    this.#socket.pause();
  }

  /**
   * Sends the bytes and half-closes the connection. Returns whether the node closed it in time, and then destroys it.
   */
  async finish(bytes: Uint8Array | string, withinMs: number = REPLY_TIMEOUT_MS): Promise<boolean> {
    await this.write(bytes);
    if (!this.#socket.destroyed) this.#socket.end();
    return this.closes(withinMs);
  }

  /** The first line received. */
  get line(): string {
    return this.firstBytes.toString("latin1").split("\r\n", 1)[0] as string;
  }

  destroy(): void {
    this.#socket.destroy();
  }

  /** Returns whether the node closes the connection in time, and then destroys it. */
  async closes(withinMs: number = REPLY_TIMEOUT_MS): Promise<boolean> {
    let timer: NodeJS.Timeout | undefined;
    const timeout = new Promise<false>((resolve) => {
      timer = setTimeout(() => resolve(false), withinMs);
    });
    const closed = await Promise.race([this.closed.then(() => true), timeout]);
    clearTimeout(timer);
    this.destroy();
    return closed;
  }
}

/** Runs `count` tasks, at most `atOnce` of them concurrently. */
export async function runConcurrently(
  count: number,
  atOnce: number,
  task: (n: number) => Promise<void>,
): Promise<void> {
  let next = 0;
  const worker = async (): Promise<void> => {
    while (next < count) {
      next += 1;
      await task(next - 1);
    }
  };
  await Promise.all(Array.from({ length: Math.min(atOnce, count) }, worker));
}
