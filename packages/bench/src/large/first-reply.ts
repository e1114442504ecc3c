import { performance } from "node:perf_hooks";
import { ClientError, type CommandResult, RespConnection, RespError } from "@sherd/client";

const RETRY_MS = 50;
const RETRYING_MS_MAX = 300_000;
const HOST = "127.0.0.1";

/** Retries a command until it succeeds, and returns the milliseconds since `sinceMs`. */
export async function firstReplyMs(
  port: number,
  command: readonly (string | Uint8Array)[],
  sinceMs: number,
): Promise<number> {
  for (;;) {
    const reply = await once(port, command);
    if (!(reply instanceof ClientError || reply instanceof RespError)) return Math.round(performance.now() - sinceMs);
    if (performance.now() - sinceMs > RETRYING_MS_MAX) throw new Error(`port ${port} does not serve: ${reply.message}`);
    // The node is not listening yet or has no leader. There is no event to wait for, so poll.
    await new Promise((resolve) => setTimeout(resolve, RETRY_MS));
  }
}

function once(port: number, command: readonly (string | Uint8Array)[]): Promise<CommandResult> {
  return new Promise((resolve) => {
    const connection = new RespConnection({ host: HOST, port });
    connection.send(command, (reply) => {
      resolve(reply);
      connection.close();
    });
  });
}
