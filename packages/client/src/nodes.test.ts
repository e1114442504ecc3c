import { expect, onTestFinished, test, vi } from "vitest";
import { Nodes } from "./nodes.ts";
import { FakeServer, slotsReply } from "./testing/fake-server.ts";

const HOUR_MS = 3_600_000;

test("a node that failed long ago is an alternative again, so a frozen node gets no grace period", async () => {
  const ports: number[] = [];
  const start = async () => {
    const server = await FakeServer.start(([name], connection) => {
      if (name === "QUIT") connection.close();
      return name === "CLUSTER" ? slotsReply([0, 16_383, ...ports]) : undefined;
    });
    onTestFinished(() => server.stop());
    ports.push(server.port);
    return { host: "127.0.0.1", port: server.port };
  };
  const [frozen, restarted] = [await start(), await start()];
  const nodes = new Nodes([frozen, restarted], { graceMs: HOUR_MS }, { onMap: () => {}, onDisconnected: () => {} });
  onTestFinished(() => nodes.destroy());
  await nodes.refresh();
  await expect(nodes.connection(restarted).call(["QUIT"])).rejects.toMatchObject({ code: "SHERD_CLIENT_LOST" });

  const now = performance.now.bind(performance);
  const clock = vi.spyOn(performance, "now").mockImplementation(() => now() + HOUR_MS);
  onTestFinished(() => clock.mockRestore());
  await expect(nodes.open(frozen, { replyTimeoutMs: 20 }).call(["PING"])).rejects.toThrow("no reply for 20 ms");
}, 5_000);
