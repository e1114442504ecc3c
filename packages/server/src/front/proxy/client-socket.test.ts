import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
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
