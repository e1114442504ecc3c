import { once } from "node:events";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { RespReplyParser } from "@sherd/client/protocol";
import { Redis } from "ioredis";
import { expect, onTestFinished, test, vi } from "vitest";
import { WAYS, withWaits } from "./waits.ts";

/** Starts a server that leaves the replies to `WAIT` to the test, and answers all else at once. */
async function startServer(): Promise<{ port: number; waiting: Socket[] }> {
  const waiting: Socket[] = [];
  const server = createServer((socket) => {
    const parser = new RespReplyParser();
    socket.on("error", () => undefined);
    socket.on("data", (chunk: Buffer) => {
      socket.cork();
      for (const [name] of parser.push(chunk) as Uint8Array[][]) {
        const text = Buffer.from(name as Uint8Array).toString();
        if (text === "wait") waiting.push(socket);
        else socket.write(text === "hello" ? "-ERR unknown command 'hello'\r\n" : "+OK\r\n");
      }
      socket.uncork();
    });
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  return { port: (server.address() as AddressInfo).port, waiting };
}

test.each(WAYS)("a write is acknowledged only by a later WAIT, which it shares with others (%s)", async (way) => {
  const { port, waiting } = await startServer();
  const client = new Redis({ host: "127.0.0.1", port });
  onTestFinished(() => client.disconnect());
  await withWaits(port, way, async () => {
    await client.get("a read needs no WAIT");
    let acknowledged = 0;
    const write = async (): Promise<number> => client.set("key", "value").then(() => (acknowledged += 1));
    const first = [write(), write()];
    await vi.waitUntil(() => waiting.length === 1);
    expect(acknowledged).toBe(0);
    waiting[0]?.write(":1\r\n");
    await Promise.all(first);
    const later = write();
    await vi.waitUntil(() => waiting.length === 2);
    expect(acknowledged).toBe(2);
    waiting[1]?.write(":1\r\n");
    await later;
  });
});
