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
/** This is longer than the timeouts of the nodes, whose errors say more. */
const REPLY_TIMEOUT_MS = 60_000;

export interface Client {
  /** Sends a command on `key`. Rejects if the server replies with an error. */
  call(key: string, command: readonly string[]): Promise<RespValue>;
  /** Runs commands in a transaction, and returns the reply to EXEC. */
  transact(key: string, commands: readonly (readonly string[])[]): Promise<RespValue>;
  close(): void;
}

function checked(reply: RespValue): RespValue {
  if (reply instanceof RespError) throw new Error(reply.message);
  return reply;
}

const connect = (port: number): RespConnection =>
  new RespConnection({ host: HOST, port, replyTimeoutMs: REPLY_TIMEOUT_MS });

/** Returns the first error reply, or else the reply to EXEC. */
async function transact(connection: RespConnection, commands: readonly (readonly string[])[]): Promise<RespValue> {
  const replies = await Promise.all([["MULTI"], ...commands, ["EXEC"]].map((command) => connection.call(command)));
  return replies.find((reply) => reply instanceof RespError) ?? (replies.at(-1) as RespValue);
}

export function plainClient(port: number): Client {
  const connection = connect(port);
  return {
    call: (_, command) => connection.call(command).then(checked),
    transact: (_, commands) => transact(connection, commands).then(checked),
    close: () => connection.destroy(),
  };
}

/** Returns a client that has one connection to each leader, and follows MOVED. */
export async function clusterClient(seedPort: number): Promise<Client> {
  const ports = new Uint16Array(SLOT_COUNT).fill(seedPort);
  for (const [first, last, [, port]] of await slotsOf(seedPort)) ports.fill(port, first, last + 1);
  const connections = new Map<number, RespConnection>();
  const route = async (key: string, send: (connection: RespConnection) => Promise<RespValue>): Promise<RespValue> => {
    const slot = textSlot(key);
    for (let redirects = 0; ; redirects += 1) {
      const port = ports[slot] as number;
      if (!connections.has(port)) connections.set(port, connect(port));
      const reply = await send(connections.get(port) as RespConnection);
      const isMoved = reply instanceof RespError && reply.message.startsWith("MOVED");
      if (!isMoved || redirects === REDIRECTS_MAX) return checked(reply);
      ports[slot] = Number(reply.message.split(":").at(-1));
    }
  };
  return {
    call: (key, command) => route(key, (connection) => connection.call(command)),
    transact: (key, commands) => route(key, (connection) => transact(connection, commands)),
    close() {
      for (const connection of connections.values()) connection.destroy();
    },
  };
}
