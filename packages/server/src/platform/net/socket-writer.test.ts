import { once } from "node:events";
import { closeSync, openSync } from "node:fs";
import { devNull } from "node:os";
import { buffer } from "node:stream/consumers";
import { expect, test, vi } from "vitest";
import { SocketWriter } from "./socket-writer.ts";
import { pair } from "./testing/pair.ts";

test.skipIf(process.platform === "win32")("with this version of Node, a short write bypasses the stream", async () => {
  const { client, server } = await pair();
  const write = vi.spyOn(server, "write");
  expect(new SocketWriter(server).write(Uint8Array.of(1, 2, 3))).toBe(true);
  expect(await once(client, "data")).toEqual([Buffer.of(1, 2, 3)]);
  expect(write).not.toHaveBeenCalled();
});

test("bytes that the kernel does not accept are sent later, in order", async () => {
  const { client, server } = await pair();
  const written = vi.fn();
  const writer = new SocketWriter(server, written);
  const sent: Uint8Array[] = [];
  const send = (length: number): boolean => {
    const bytes = Uint8Array.from({ length }, (_, at) => at * 7 + sent.length);
    sent.push(bytes);
    return writer.write(bytes);
  };
  while (send(100_003)) expect(written).not.toHaveBeenCalled();
  expect(send(5)).toBe(false);
  const received = buffer(client);
  await vi.waitUntil(() => server.writableLength === 0, 30_000);
  expect(written).toHaveBeenCalled();
  send(5);
  server.end();
  expect(Buffer.compare(await received, Buffer.concat(sent))).toBe(0);
});

test("a write to a connection that was reset is an error of its socket", async () => {
  const { client, server } = await pair();
  if (client.connecting) await once(client, "connect");
  const failed = once(server, "error");
  client.resetAndDestroy();
  new SocketWriter(server).write(Uint8Array.of(1));
  expect(await failed).toMatchObject([{ code: expect.stringMatching(/EPIPE|ECONNRESET/) }]);
});

test("nothing is written to a file that reuses the descriptor of a destroyed socket", async () => {
  const { server } = await pair();
  const writer = new SocketWriter(server);
  writer.write(Uint8Array.of(1));
  server.destroy();
  // The kernel assigns the lowest free descriptor.
  const others = Array.from({ length: 20 }, () => openSync(devNull, "w"));
  const write = vi.spyOn(server, "write");
  writer.write(Uint8Array.of(2));
  for (const other of others) closeSync(other);
  expect(write).toHaveBeenCalledOnce();
});
