/**
 * The clients of the load generator. Like node-redis, they send the commands of one event-loop iteration in one write.
 * They never resend a command whose outcome is unknown.
 */
import { RespConnection } from "@sherd/client";
import { RespError, type RespValue, textSlot } from "@sherd/client/protocol";
import { SLOT_COUNT } from "sherd/core/base";
import { HOST, slotsOf } from "../redis/load.ts";

/** Nodes may disagree about a leader while it changes. */
const REDIRECTS_MAX = 16;
/** This is longer than the timeouts of the nodes, whose errors are counted. */
const REPLY_TIMEOUT_MS = 60_000;

export class ErrorReply extends Error {}

export interface Client {
  /** Sends a command on `key`. Rejects with an `ErrorReply` if the server replies with an error. */
  call(key: string, command: readonly string[]): Promise<RespValue>;
  close(): void;
}

export function checked(reply: RespValue): RespValue {
  if (reply instanceof RespError) throw new ErrorReply(reply.message);
  return reply;
}

const connect = (port: number): RespConnection =>
  new RespConnection({ host: HOST, port, replyTimeoutMs: REPLY_TIMEOUT_MS });

export function plainClient(port: number): Client {
  const connection = connect(port);
  return { call: (_, command) => connection.call(command).then(checked), close: () => connection.destroy() };
}

/** Returns a client that has one connection to each leader, and follows MOVED. */
export async function clusterClient(seedPort: number): Promise<Client> {
  const ports = new Uint16Array(SLOT_COUNT).fill(seedPort);
  for (const [first, last, [, port]] of await slotsOf(seedPort)) ports.fill(port, first, last + 1);
  const connections = new Map<number, RespConnection>();
  return {
    async call(key, command) {
      const slot = textSlot(key);
      for (let redirects = 0; ; redirects += 1) {
        const port = ports[slot] as number;
        if (!connections.has(port)) connections.set(port, connect(port));
        const reply = await (connections.get(port) as RespConnection).call(command);
        const isMoved = reply instanceof RespError && reply.message.startsWith("MOVED");
        if (!isMoved || redirects === REDIRECTS_MAX) return checked(reply);
        ports[slot] = Number(reply.message.split(":").at(-1));
      }
    },
    close() {
      for (const connection of connections.values()) connection.destroy();
    },
  };
}
