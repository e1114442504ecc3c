import { encodeCommand } from "@sherd/client/protocol";
import { REQUEST_MS_MAX } from "../../base/index.ts";
import type { Network } from "../../env/index.ts";
import { type Address, Link, type LinkHandler } from "../wire/index.ts";

/**
 * Closes sessions over a connection of its own, because a shard without a leader would hold up a probe or a client. It
 * makes one attempt: a session that stays open expires by itself.
 */
export class SessionCloser implements LinkHandler {
  readonly #link: Link;
  #repliesLeft: number;
  #elapsedMs = 0;

  constructor(
    network: Pick<Network, "dial">,
    node: Address,
    login: Uint8Array | undefined,
    sessions: readonly string[][],
  ) {
    const commands = sessions.map((args) => encodeCommand(["SHERD.CLOSESLOT", ...args]));
    this.#link = new Link(network, node, this);
    this.#repliesLeft = commands.length + (login === undefined ? 0 : 1);
    if (login !== undefined) this.#link.add(login);
    for (const command of commands) this.#link.add(command);
  }

  get isDone(): boolean {
    return this.#link.isClosed;
  }

  tick(elapsedMs: number): void {
    this.#elapsedMs += elapsedMs;
    if (this.#elapsedMs > REQUEST_MS_MAX) this.onClose();
  }

  onFrame(): void {
    this.#repliesLeft -= 1;
    if (this.#repliesLeft === 0) this.onClose();
  }

  onClose(): void {
    this.#link.close();
  }
}
