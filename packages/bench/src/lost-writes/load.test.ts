import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { RespReplyParser } from "@sherd/client/protocol";
import { expect, onTestFinished, test, vi } from "vitest";
import { JobLoad } from "./load.ts";

/** Starts a server that stores every job, but fails its first `WAIT`. */
async function startServer(): Promise<{ port: number; list: string[]; waits: string[] }> {
  const [list, waits]: [string[], string[]] = [[], []];
  const replyTo = ([name = "", ...args]: string[]): string => {
    switch (name.toUpperCase()) {
      case "LPUSH":
        return `:${list.push(args[1] as string)}\r\n`;
      case "WAIT":
        return waits.push(args.join(" ")) === 1 ? "-UNBLOCKED no longer the master\r\n" : ":1\r\n";
      case "LRANGE":
        return `*${list.length}\r\n${list.map((job) => `$${job.length}\r\n${job}\r\n`).join("")}`;
      default:
        return "+OK\r\n";
    }
  };
  const server = createServer((socket) => {
    const parser = new RespReplyParser();
    socket.on("data", (chunk: Buffer) => {
      for (const command of parser.push(chunk) as Uint8Array[][])
        socket.write(replyTo(command.map((arg) => Buffer.from(arg).toString("latin1"))), "latin1");
    });
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  return { port: (server.address() as AddressInfo).port, list, waits };
}

test("a job is repeated until a replica has synced it, and is acknowledged only then", async () => {
  const { port, list, waits } = await startServer();
  const options = { host: "127.0.0.1", port, protocol: 2, enableReadyCheck: false } as const;
  const load = new JobLoad({ options, waitsForReplica: true });
  onTestFinished(() => load.stop());
  await vi.waitUntil(() => new Set(list).size < list.length, 10_000);
  await load.stop();
  expect(await load.outcome()).toMatchObject({ acknowledged: list.length - 1, lost: 0, doubled: 1, errors: 1 });
  expect(new Set(waits)).toEqual(new Set(["1 0"]));
});
