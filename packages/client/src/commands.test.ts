import { expect, onTestFinished, test } from "vitest";
import { connect } from "./index.ts";
import { FakeStore } from "./testing/fake-store.ts";

const COMMAND_TABLE = "*1\r\n*6\r\n+zunionstore\r\n:-4\r\n*2\r\n+write\r\n+movablekeys\r\n:1\r\n:1\r\n:1\r\n";

test("ZUNIONSTORE leaves the connection that keeps the order only if its keys are in several slots", async () => {
  const store = await FakeStore.start();
  store.fault = (args) => (args[0] === "COMMAND" ? COMMAND_TABLE : args.includes("ZUNIONSTORE") ? ":0\r\n" : undefined);
  const client = await connect({ addresses: store.addresses });
  onTestFinished(async () => {
    client.destroy();
    await store.stop();
  });
  const forwardingConnections = (): number => store.commands.filter((command) => command === "SHERD.FORWARD").length;
  await client.command(["ZUNIONSTORE", "{a}0", "2", "{a}1", "{a}2", "WEIGHTS", "1", "2"]);
  const before = forwardingConnections();
  await client.command(["ZUNIONSTORE", "{a}0", "2", "{a}1", "b"]);
  expect(forwardingConnections()).toBe(before + 1);
});
