import { smallCopy } from "../../base/index.ts";
import type { CloseReason, Connection, ConnectionHandler, Network } from "../../env/index.ts";
import { sendChunks } from "../../execution/resp/index.ts";
import { type Frame, Framer } from "./frames.ts";

export interface Address {
  readonly host: string;
  readonly port: number;
}

export const addressText = ({ host, port }: Address): string =>
  host.includes(":") ? `[${host}]:${port}` : `${host}:${port}`;

/** None of these is called after `Link.close`. */
export interface LinkHandler {
  onFrame(frame: Frame): void;
  /** All frames of one read from the socket have been delivered. */
  onFramesEnd?(): void;
  /** `malformed` means that the other side does not speak RESP. */
  onClose(reason: CloseReason | "malformed"): void;
}

/** A connection to a node's RESP port. It may be written at once, and buffers until it is open. */
export class Link implements ConnectionHandler {
  isOpen = false;
  isClosed = false;
  /** The input is passed on as it arrives, instead of in frames. */
  isRaw = false;
  isPaused = false;
  /** It rises whenever the connection shows that it works. */
  activity = 0;
  /** It may be replaced at any time, even between two frames of one read. */
  handler: LinkHandler;
  readonly #connection: Connection;
  readonly #framer: Framer = new Framer();
  #unsent: Uint8Array[] = [];
  #isFull = false;

  constructor(network: Pick<Network, "dial">, { host, port }: Address, handler: LinkHandler) {
    this.handler = handler;
    this.#connection = network.dial(host, port, this);
  }

  /** The memory of a reply that has not arrived completely. */
  get bufferedBytes(): number {
    return this.#framer.bufferedBytes;
  }

  /** Adds bytes for the next `flush`. The caller must not modify them afterwards, and must limit what it adds. */
  add(bytes: Uint8Array): void {
    this.#unsent.push(bytes);
  }

  flush(): void {
    if (!this.isOpen || this.isClosed || this.#isFull || this.#unsent.length === 0) return;
    const chunks = this.#unsent;
    this.#unsent = [];
    sendChunks(chunks, this.#write);
  }

  readonly #write = (bytes: Uint8Array): boolean => {
    if (this.#isFull) this.#unsent.push(bytes);
    else this.#isFull = !this.#connection.write(bytes);
    return !this.#isFull;
  };

  setPaused(isPaused: boolean): void {
    if (isPaused === this.isPaused || this.isClosed) return;
    this.isPaused = isPaused;
    if (isPaused) this.#connection.pause();
    else this.#connection.resume();
  }

  close(): void {
    if (this.isClosed) return;
    this.isClosed = true;
    this.#connection.close();
  }

  // --- Events of the connection

  onOpen(): void {
    this.isOpen = true;
    this.flush();
  }

  onDrain(): void {
    this.activity += 1;
    this.#isFull = false;
    this.flush();
  }

  onData(bytes: Uint8Array): void {
    this.activity += 1;
    if (this.isRaw) this.handler.onFrame(smallCopy(bytes));
    else if (!this.#framer.push(bytes, this.#take)) {
      this.close();
      return this.handler.onClose("malformed");
    }
    if (!this.isClosed) this.handler.onFramesEnd?.();
  }

  readonly #take = (frame: Frame): boolean => {
    this.handler.onFrame(frame);
    return !this.isClosed;
  };

  onClose(reason: CloseReason): void {
    this.isClosed = true;
    this.handler.onClose(reason);
  }
}
