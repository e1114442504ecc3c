import { encodeCommand } from "@sherd/client/protocol";
import { latin1 } from "sherd/core/base";
import type { Reply } from "sherd/core/execution/commands";
import type { SimHost } from "../node/index.ts";
import { ClientConnection } from "../workload/connection.ts";
import type { World } from "../world/index.ts";

function textOf(reply: Reply): string {
  if (reply.type === "error") return reply.kind;
  if (reply.type === "bulk") return latin1(reply.bytes);
  return reply.type === "array" ? reply.items.map(textOf).join(" ") : reply.type;
}

/** A connection that records its replies, and whether the node has closed it. */
export class ScriptedClient {
  readonly replies: string[] = [];
  isClosed = false;
  readonly #sent: string[] = [];
  readonly #connection: ClientConnection;

  constructor(world: World, host: SimHost, redirect = false) {
    const onClosed = (): void => {
      this.isClosed = true;
      this.#connection.close();
    };
    this.#connection = ClientConnection.open(world, world.random.stream("clients"), host, redirect, {
      onReply: (reply) => void this.replies.push(textOf(reply)),
      onBroken: onClosed,
      onDestroyed: onClosed,
      onClosed,
    }) as ClientConnection;
  }

  send(...lines: readonly string[]): this {
    this.#sent.push(...lines);
    for (const line of lines) this.#connection.send(encodeCommand(line.split(" ")));
    return this;
  }

  close(): void {
    this.#connection.close();
  }

  get history(): string {
    return `[${this.#sent.join("; ")}] got [${this.replies.join("; ")}] and is ${this.isClosed ? "closed" : "open"}`;
  }
}
