import { RespError, RespMap, RespPush, RespReplyParser, type RespValue } from "@sherd/client/protocol";
import { NEEDS_COORDINATOR, type Reply } from "sherd/core/execution/commands";
import type { ClientSocket, Connection } from "sherd/core/service/connection";
import type { HostProxy, SimHost, SimProcess } from "../node/index.ts";
import { Conversation, type Referee } from "../referee/index.ts";
import { type Random, Violation, type World } from "../world/index.ts";

const LATENCY_MS = [0.05, 0.6] as const;

export interface ConnectionHandler {
  onReply(reply: Reply): void;
  /** The node's process has exited. Replies in flight are lost. */
  onBroken(): void;
  /** The client has sessions of its own or is an operator's tool, so it never uses a proxy. */
  readonly isDirect?: boolean | undefined;
  /** The client asks for this error on purpose, and checks it itself. */
  readonly provokes?: string | undefined;
  /** A node closes a subscriber that may have missed a message, whatever its settings. */
  readonly isSubscriber?: boolean | undefined;
  /** The node has dropped the connection. */
  readonly onDestroyed?: () => void;
  /** The node has closed its side, and all its replies have arrived. */
  readonly onClosed?: () => void;
}

/**
 * A client's TCP connection to one process. It delivers bytes in order, in arbitrary chunks, until the process exits.
 */
export class ClientConnection {
  readonly process: SimProcess;
  readonly isProxied: boolean;
  readonly proxyOrder: HostProxy["orderedPipelines"];
  readonly #world: World;
  readonly #random: Random;
  readonly #handler: ConnectionHandler;
  readonly #replies: RespReplyParser = new RespReplyParser();
  /** A proxy's monitor judges the errors of that proxy's clients. */
  readonly #judged: { readonly referee: Referee; readonly conversation: Conversation } | undefined;
  #served: Pick<Connection, "onData" | "onEnd" | "onClose"> | undefined;
  #broken = false;
  /** The arrival time of the last chunk in each direction. Later chunks must not overtake it. */
  #toServerMs = 0;
  #toClientMs = 0;

  /** Connects, with `redirect` to the port that replies with MOVED. Returns undefined if the node is not running. */
  static open(
    world: World,
    random: Random,
    host: SimHost,
    redirect: boolean,
    handler: ConnectionHandler,
  ): ClientConnection | undefined {
    const { process, connections } = host;
    if (process === undefined || connections === undefined) return undefined;
    return new ClientConnection(world, random, host, process, redirect, handler);
  }

  /** Connects as an application would: to the host's proxy if it has one, and otherwise to its RESP port. */
  static openForApplication(
    world: World,
    random: Random,
    host: SimHost,
    handler: ConnectionHandler,
  ): ClientConnection | undefined {
    const { proxy } = host;
    if (proxy === undefined || handler.isDirect === true)
      return ClientConnection.open(world, random, host, false, handler);
    return new ClientConnection(world, random, host, proxy.process, false, handler, proxy);
  }

  private constructor(
    world: World,
    random: Random,
    host: SimHost,
    process: SimProcess,
    redirect: boolean,
    handler: ConnectionHandler,
    proxy?: HostProxy,
  ) {
    this.isProxied = proxy !== undefined;
    this.proxyOrder = proxy?.orderedPipelines;
    this.#world = world;
    this.#random = random;
    this.#handler = handler;
    this.process = process;
    const { referee } = host;
    if (referee !== undefined && proxy === undefined)
      this.#judged = { referee, conversation: new Conversation(referee, { host: host.name }) };
    process.onEnd(() => world.after(random.between(...LATENCY_MS), () => this.#break()));
    this.#toServer(() => {
      const socket = this.#socket(host);
      this.#served = proxy === undefined ? host.connections?.open(socket, redirect) : proxy.accept(socket);
    });
  }

  get broken(): boolean {
    return this.#broken;
  }

  send(bytes: Uint8Array): void {
    this.#judged?.conversation.onRequests(bytes);
    for (let from = 0; from < bytes.length; ) {
      const whole = this.#random.chance(0.8);
      const to = whole ? bytes.length : from + 1 + this.#random.below(bytes.length - from);
      // Copy the chunk, because the server takes ownership of it.
      const piece = bytes.slice(from, to);
      this.#toServer(() => this.#served?.onData(piece));
      from = to;
    }
  }

  close(): void {
    this.#broken = true;
    this.#toServer(() => this.#served?.onClose());
  }

  /** Closes only the client's side. A node sees the same when a process closes a socket that has no unread data. */
  end(): void {
    this.#toServer(() => this.#served?.onEnd());
  }

  #break(): void {
    if (this.#broken) return;
    this.#broken = true;
    this.#handler.onBroken();
  }

  #toServer(body: () => void): void {
    this.#toServerMs = Math.max(this.#toServerMs, this.#world.nowMs + this.#random.between(...LATENCY_MS));
    this.#world.after(this.#toServerMs - this.#world.nowMs, () => this.process.run(body));
  }

  #socket({ node }: SimHost): ClientSocket {
    const closesWhenCutOff = (): boolean => node?.map.settings?.closeWhenCutOff === true;
    // With this setting or after a demotion, any client must expect the end of its connection. Otherwise it would miss a reply.
    const onEnd = (): void => {
      const mayClose = this.#handler.isSubscriber === true || closesWhenCutOff() || node?.map.demotedAt !== undefined;
      // The proxy's monitor judges whether it may close a connection.
      if ((!mayClose && !this.isProxied) || this.#broken) return;
      this.#break();
      this.close();
    };
    const { onClosed = onEnd, onDestroyed = (): void => this.#world.after(0, onEnd) } = this.#handler;
    const judgeEnd = (): void => {
      if (this.#broken || this.#judged === undefined) return;
      const { referee, conversation } = this.#judged;
      // A node that has not joined yet knows no shard.
      const shards = node?.map.shards.length === 0 ? undefined : node?.map.shards.map(({ group }) => group);
      referee.require({ ...conversation.onClosed(), shards, closesWhenCutOff: closesWhenCutOff() });
    };
    return {
      remoteAddress: "client:1",
      localAddress: "node:1",
      pendingBytes: 0,
      pause: () => {},
      resume: () => {},
      close: () => {
        judgeEnd();
        const delayMs = Math.max(0, this.#toClientMs - this.#world.nowMs) + LATENCY_MS[0];
        this.#world.after(delayMs, onClosed);
      },
      destroy: () => {
        judgeEnd();
        onDestroyed();
      },
      write: (bytes) => {
        const copy = bytes.slice();
        this.#toClientMs = Math.max(this.#toClientMs, this.#world.nowMs + this.#random.between(...LATENCY_MS));
        this.#world.after(this.#toClientMs - this.#world.nowMs, () => this.#receive(copy));
        return true;
      },
    };
  }

  #receive(bytes: Uint8Array): void {
    if (this.#broken) return;
    for (const value of this.#replies.push(bytes)) {
      this.#judge(value);
      this.#handler.onReply(replyOf(value));
    }
  }

  #judge(value: RespValue): void {
    if (this.#judged === undefined || this.#judged.conversation.isPush(value)) return;
    const incident = this.#judged.conversation.onReply(value);
    if (incident !== undefined && (value as RespError).kind !== this.#handler.provokes)
      this.#judged.referee.require(incident);
  }
}

function replyOf(value: RespValue): Reply {
  if (value === null) return { type: "nil" };
  if (typeof value === "string") return { type: "simple", text: value };
  if (typeof value === "number" || typeof value === "bigint") return { type: "integer", value };
  if (value instanceof Uint8Array) return { type: "bulk", bytes: value };
  if (Array.isArray(value)) return { type: "array", items: value.map(replyOf) };
  if (value instanceof RespPush) return { type: "push", items: value.items.map(replyOf) };
  if (value instanceof RespMap) return { type: "array", items: value.entries.flat().map(replyOf) };
  if (value instanceof RespError) {
    if (value.message.includes(NEEDS_COORDINATOR.kind))
      throw new Violation("no client sees an internal error", value.message);
    return { type: "error", kind: value.kind, text: value.message.slice(value.kind.length + 1) };
  }
  throw new Violation("replies match their commands", `a client received ${JSON.stringify(value)}`);
}
