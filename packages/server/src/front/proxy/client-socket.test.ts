import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { SocketWork } from "../resp/socket-work.ts";
import { ProxyClientSocket } from "./client-socket.ts";

test.each([
  ["closed", "destroy", ""],
  ["closed only its side", "end", "tail"],
] as const)("the unread input of a client that has %s during a pause", async (_, leave, expected) => {
  const server = createServer({ allowHalfOpen: true }).listen(0, "127.0.0.1");
  onTestFinished(() => void server.close());
  await once(server, "listening");
  const client = connect((server.address() as AddressInfo).port, "127.0.0.1").resume();
  const [accepted] = (await once(server, "connection")) as [Socket];
  let input = "";
  accepted.on("data", (chunk) => (input += chunk.toString())).on("end", () => accepted.end());
  const closed = new Promise((resolve) => accepted.on("error", () => {}).on("close", resolve));
  const socket = new ProxyClientSocket(accepted, new SocketWork());
  socket.pause();
  await new Promise((resolve) => client.write("tail", resolve));
  await once(client[leave](), leave === "end" ? "finish" : "close");
  socket.write(Buffer.from("+OK\r\n"));
  socket.resume();
  await closed;
  expect(input).toBe(expected);
});

test.each([
  ["TCP", "closes before the reply", true],
  ["TCP", "reads the reply and closes", false],
  ["TCP", "reads the reply and resets", false],
  ["TCP", "closes its side before the reply", false],
  ["Unix", "closes before the reply", true],
  ["Unix", "closes with the reply unread", true],
  ["Unix", "reads the reply and closes", false],
  ["Unix", "closes its side before the reply", false],
] as const)("a client on %s that %s has lost output: %s", async (kind, behavior, expected) => {
  const path = join(tmpdir(), `sherd-client-socket-${process.pid}`);
  const server = createServer({ allowHalfOpen: true }).listen(
    kind === "TCP" ? { port: 0, host: "127.0.0.1" } : { path },
  );
  onTestFinished(() => void server.close());
  await once(server, "listening");
  const client = kind === "TCP" ? connect((server.address() as AddressInfo).port, "127.0.0.1") : connect(path);
  const [[accepted]] = (await Promise.all([once(server, "connection"), once(client, "connect")])) as [
    [Socket],
    unknown,
  ];
  onTestFinished(() => void [client.destroy(), accepted.destroy()]);
  const socket = new ProxyClientSocket(accepted, new SocketWork());
  const verdict = new Promise((resolve) => {
    accepted.resume().on("error", () => {});
    for (const event of ["end", "close"]) accepted.on(event, () => resolve(socket.hasLostOutput()));
  });
  if (behavior === "closes before the reply") client.destroy();
  if (behavior === "closes its side before the reply") client.end();
  socket.write(Buffer.from("+OK\r\n"));
  if (behavior.startsWith("reads")) await once(client, "data");
  if (behavior.endsWith("resets")) client.resetAndDestroy();
  else if (!behavior.includes("before")) client.destroy();
  expect(await verdict).toBe(expected);
});
