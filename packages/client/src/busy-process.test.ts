import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { RespConnection } from "./connection.ts";

const TIMEOUT_MS = 1_000;
const block = (): unknown => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 2 * TIMEOUT_MS);

test("the time for which this process was busy is not the server's silence", async () => {
  const server = createServer((socket) => socket.on("data", () => socket.write("+PONG\r\n"))).listen(0, "127.0.0.1");
  onTestFinished(() => void server.close());
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  const timeouts = { connectTimeoutMs: TIMEOUT_MS, replyTimeoutMs: TIMEOUT_MS };
  const connection = new RespConnection({ host: "127.0.0.1", port, ...timeouts });
  onTestFinished(() => connection.destroy());
  for (const _ of ["while it connects", "while it waits for a reply"]) {
    const reply = connection.call(["PING"]);
    block();
    expect(await reply).toBe("PONG");
  }
});
