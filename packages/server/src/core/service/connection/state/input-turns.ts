import { KIB, TICK_MS } from "../../../base/index.ts";

/** Clients need turns above this part of the input memory. A buffer can double before its client is asked to wait. */
const FREE_FRACTION = 1 / 4;
/** A client that sends less than this in a second of its turn is slow. */
const PROGRESS_BYTES_MIN: number = 256 * KIB;
const PROGRESS_TICKS: number = 1_000 / TICK_MS;

interface Sender {
  /** The numbers of commands and of bytes that the client has sent. */
  readonly commands: number;
  readonly inputBytes: number;
  readonly waitsForNode: boolean;
}

interface Turn {
  /** The client's commands when the turn began, and its bytes at the last check of its progress. */
  readonly commands: number;
  inputBytes: number;
  /** The client may go on sending, but nobody waits for it. */
  isSlow: boolean;
}

interface InputMemory {
  readonly bytesMax: number;
  readonly reservedBytes: number;
}

/**
 * Lets clients send their long commands one after another while the input memory is in demand. The sockets of the others
 * are not read meanwhile. If all sent at once, their partial commands would fill the memory, and most would be refused.
 *
 * A turn is for one command, and lasts while that waits to start. No turn begins while the commands that have started
 * pile up before their leaders. Otherwise some client has a turn, so partial commands never wait for each other in a
 * cycle. A slow sender delays the others once, by a second.
 */
export class InputTurns<Client extends Sender> {
  readonly #memory: InputMemory;
  readonly #node: { readonly overloadBytes?: number };
  readonly #wake: (client: Client) => void;
  readonly #turns: Map<Client, Turn> = new Map();
  /** In the order of their arrival. */
  readonly #waiting: Set<Client> = new Set();
  #ticks = 0;

  constructor(memory: InputMemory, node: { readonly overloadBytes?: number }, wake: (client: Client) => void) {
    this.#node = node;
    this.#memory = memory;
    this.#wake = wake;
  }

  isWaiting(client: Client): boolean {
    return this.#waiting.has(client);
  }

  /**
   * Returns whether the client's socket may be read. `isSending` says that a long command has partly arrived, and
   * `isHeld` that the client's commands wait for the node.
   */
  mayRead(client: Client, isSending: boolean, isHeld: boolean): boolean {
    if (!isSending && this.#turns.size === 0 && this.#waiting.size === 0) return true;
    const turn = this.#turns.get(client);
    if (turn !== undefined) {
      const sent = client.commands - turn.commands;
      if (isHeld ? sent <= 1 : isSending && sent === 0) return true;
      this.leave(client);
    }
    if (!isSending || this.#hasRoom) {
      this.#waiting.delete(client);
      return true;
    }
    this.#waiting.add(client);
    this.#admitNext(client);
    return this.#turns.has(client);
  }

  leave(client: Client): void {
    this.#waiting.delete(client);
    if (this.#turns.delete(client)) this.#admitNext();
  }

  tick(): undefined {
    if (this.#waiting.size === 0) return;
    if (this.#hasRoom) for (const client of this.#waiting) this.#wake(client);
    else this.#admitNext();
    this.#ticks += 1;
    if (this.#ticks < PROGRESS_TICKS) return;
    this.#ticks = 0;
    for (const [client, turn] of this.#turns) {
      turn.isSlow = !client.waitsForNode && client.inputBytes - turn.inputBytes < PROGRESS_BYTES_MIN;
      turn.inputBytes = client.inputBytes;
    }
    this.#admitNext();
  }

  get #hasRoom(): boolean {
    return this.#memory.reservedBytes <= this.#memory.bytesMax * FREE_FRACTION && !this.#isOverloaded;
  }

  get #isOverloaded(): boolean {
    return (this.#node.overloadBytes ?? 0) > this.#memory.bytesMax * FREE_FRACTION;
  }

  /** `asking` need not be woken. */
  #admitNext(asking?: Client): void {
    const [next] = this.#waiting;
    if (next === undefined || this.#isOverloaded) return;
    for (const { isSlow } of this.#turns.values()) if (!isSlow) return;
    this.#waiting.delete(next);
    this.#turns.set(next, { commands: next.commands, inputBytes: next.inputBytes, isSlow: false });
    this.#ticks = 0;
    if (next !== asking) this.#wake(next);
  }
}
