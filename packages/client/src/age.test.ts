import { expect, onTestFinished, test, vi } from "vitest";
import { BlockingCommands } from "./blocking.ts";
import { RespConnection } from "./index.ts";
import { Router } from "./routing/index.ts";
import { FakeServer, OK, slotsReply } from "./testing/fake-server.ts";

const HOST = "127.0.0.1";
const DAY_MS = 86_400_000;

/** Starts a node that has all slots, and never answers SHERD.AWAIT. */
async function start(onBlocked = (): undefined => {}): Promise<FakeServer> {
  const server: FakeServer = await FakeServer.start(([name, subcommand]) => {
    if (name === "SHERD.AWAIT") return onBlocked();
    return subcommand === "SLOTS" ? slotsReply([0, 16_383, server.port]) : OK;
  });
  onTestFinished(() => server.stop());
  return server;
}

function useFakeTimers(): void {
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout", "performance"] });
  onTestFinished(() => void vi.useRealTimers());
}

test("a connection keeps a timeout of more than 24 days", async () => {
  const { port } = await start();
  useFakeTimers();
  const connection = new RespConnection({
    host: HOST,
    port,
    connectTimeoutMs: 60 * DAY_MS,
    replyTimeoutMs: 90 * DAY_MS,
  });
  vi.advanceTimersByTime(10);
  expect(connection.closed).toBe(false);
  vi.advanceTimersByTime(60 * DAY_MS - 11);
  expect(connection.closed).toBe(false);
  vi.advanceTimersByTime(1);
  expect(connection.closed).toBe(true);
});

test("a blocking command without a timeout waits for a year", async () => {
  const onBlocked = vi.fn();
  const router = new Router([{ host: HOST, port: (await start(onBlocked)).port }], {});
  onTestFinished(() => router.destroy());
  await router.nodes.refresh();
  useFakeTimers();
  const onEnd = vi.fn();
  const command = { args: ["BLPOP", "list", "0"], keys: ["list"], writes: true, keysOf: vi.fn() };
  new BlockingCommands(router, 15_000).run(command, {}).then(onEnd, onEnd);
  while (onBlocked.mock.calls.length + onEnd.mock.calls.length === 0) await new Promise(setImmediate);
  // The connection's handshake must end before its timeout is reached.
  await router.nodes.refresh();
  await vi.advanceTimersByTimeAsync(365 * DAY_MS);
  expect(onEnd).not.toHaveBeenCalled();
});

test("the failure of an address is forgotten once it has left the slot map", async () => {
  const router = new Router([{ host: HOST, port: (await start()).port }], {});
  onTestFinished(() => router.destroy());
  const former = { host: HOST, port: (await start()).port };
  router.routes.markFailed(former);
  expect(router.routes.targetFor(former).forwards).toBe(true);
  await router.nodes.refresh();
  expect(router.routes.targetFor(former).forwards).toBe(false);
});
