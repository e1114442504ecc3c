import { once } from "node:events";
import { expect, test, vi } from "vitest";
import { onChunk } from "./chunks.ts";
import { pair } from "./testing/pair.ts";

const MIB = 1024 * 1024;

test("all bytes arrive once and in order, followed by the end of the stream, however often the socket is paused", async () => {
  const { client, server } = await pair();
  const sent = Uint8Array.from({ length: 4 * MIB }, (_, at) => (at * 31 + (at >>> 8)) & 0xff);
  const received: Uint8Array[] = [];
  let paused = false;
  onChunk(server, (chunk) => {
    expect(paused, "given while the socket is paused").toBe(false);
    received.push(chunk);
    if (received.length % 3 > 0) return;
    paused = true;
    server.pause();
    setImmediate(() => {
      paused = false;
      server.resume();
    });
  });
  client.end(sent);
  await once(server, "end");
  expect(Buffer.compare(Buffer.concat(received), sent)).toBe(0);
  expect(received.length).toBeGreaterThan(3);
});

test("chunks stay unchanged while other sockets receive data", async () => {
  const pairs = await Promise.all([pair(), pair(), pair()]);
  const received = pairs.map((): Uint8Array[] => []);
  const sizes = [1, 40, 1_000, 2_000, 7];
  await Promise.all(
    pairs.map(async ({ client, server }, of) => {
      onChunk(server, (chunk) => received[of]?.push(chunk));
      for (let n = 0; n < 200; n += 1) {
        const size = sizes[n % sizes.length] as number;
        await new Promise((written) => client.write(new Uint8Array(size).fill(of * 80 + (n % 80)), written));
      }
      client.end();
      await once(server, "end");
    }),
  );
  for (const [of, chunks] of received.entries()) {
    const sent = Array.from({ length: 200 }, (_, n) =>
      Buffer.alloc(sizes[n % sizes.length] as number, of * 80 + (n % 80)),
    );
    expect(Buffer.compare(Buffer.concat(chunks), Buffer.concat(sent))).toBe(0);
  }
});

test("this version of Node lets all sockets be read into one buffer", async () => {
  const { client, server } = await pair();
  onChunk(client, () => {});
  onChunk(server, () => {});
  expect([client.listenerCount("data"), server.listenerCount("data")]).toEqual([0, 0]);
});

test("a paused socket receives nothing, and the sender waits", async () => {
  const { client, server } = await pair();
  let bytes = 0;
  onChunk(server, (chunk) => {
    bytes += chunk.length;
  });
  server.pause();
  const taken = new Promise<void>((resolve) => {
    client.write(new Uint8Array(64 * MIB), () => resolve());
  });
  // What is sent beside it arrives later than what the system takes of the first.
  const other = await pair();
  other.client.end("x");
  onChunk(other.server, () => {});
  await once(other.server, "end");
  expect(bytes).toBe(0);
  expect(client.writableLength).toBeGreaterThan(0);
  server.resume();
  await taken;
  await vi.waitFor(() => expect(bytes).toBe(64 * MIB), 20_000);
});
