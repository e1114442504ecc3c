import type { Network } from "../../env/index.ts";
import { type Address, type Frame, Link, type LinkHandler } from "../wire/index.ts";

/**
 * Sends commands of the proxy itself, once. They get a connection of their own, because a shard without a leader would
 * hold up a probe or a client.
 */
export class SideRequest implements LinkHandler {
  readonly #link: Link;
  readonly #count: number;
  readonly #onEnd: ((replies: readonly Frame[]) => void) | undefined;
  readonly #replies: Frame[] = [];
  #leftMs: number;

  /** `onEnd` gets fewer replies than there are commands if the connection is lost, or the time has run out. */
  constructor(
    network: Pick<Network, "dial">,
    node: Address,
    commands: readonly Uint8Array[],
    timeoutMs: number,
    onEnd?: (replies: readonly Frame[]) => void,
  ) {
    this.#link = new Link(network, node, this);
    this.#count = commands.length;
    this.#leftMs = timeoutMs;
    this.#onEnd = onEnd;
    for (const command of commands) this.#link.add(command);
  }

  get isDone(): boolean {
    return this.#link.isClosed;
  }

  tick(elapsedMs: number): void {
    this.#leftMs -= elapsedMs;
    if (this.#leftMs < 0 && !this.isDone) this.onClose();
  }

  /** Ends the request without calling `onEnd`. */
  close(): void {
    this.#link.close();
  }

  onFrame(frame: Frame): void {
    this.#replies.push(frame);
    if (this.#replies.length === this.#count) this.onClose();
  }

  onClose(): void {
    this.close();
    this.#onEnd?.(this.#replies);
  }
}
