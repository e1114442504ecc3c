import { performance } from "node:perf_hooks";
import { ClientError, type CommandResult, RespConnection, RespError } from "@sherd/client";

const INFLIGHT = 1_000;
const HOST = "127.0.0.1";

/** Pipelines `count` commands on one connection, checks every reply, and returns the rate per second. */
export async function pipeline(
  port: number,
  count: number,
  send: (connection: RespConnection, at: number, done: (reply: CommandResult) => void) => void,
  isExpected: (reply: CommandResult, at: number) => boolean,
): Promise<number> {
  const connection = await RespConnection.open({ host: HOST, port });
  const began = performance.now();
  await new Promise<void>((resolve, reject) => {
    let sent = 0;
    let answered = 0;
    const next = (): void => {
      const at = sent;
      sent += 1;
      send(connection, at, (reply) => {
        if (!isExpected(reply, at))
          return reject(new Error(`command ${at} got an unexpected reply: ${describe(reply)}`));
        answered += 1;
        if (answered === count) resolve();
        else if (sent < count) next();
      });
    };
    while (sent < Math.min(count, INFLIGHT)) next();
  });
  const seconds = (performance.now() - began) / 1_000;
  connection.close();
  return Math.round(count / seconds);
}

function describe(reply: CommandResult): string {
  if (reply instanceof ClientError || reply instanceof RespError) return reply.message;
  if (reply instanceof Uint8Array) return `${reply.length} other bytes`;
  return typeof reply === "string" ? reply : "something of another type";
}
