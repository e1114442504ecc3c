import { expect, onTestFinished, test, vi } from "vitest";
import type { Node } from "../../core/node/index.ts";
import { SlotLoad } from "../../core/replication/replica/index.ts";
import { world } from "../../core/service/connection/testing/world.ts";
import { GrpcStatistics } from "../../front/index.ts";
import { type EventService } from "../event-log/index.ts";
import type { NodeConfig } from "../node-config.ts";
import { openConsole } from "./open.ts";

test("with no page open, the console takes one sample every 10 s, keeps an hour of them, and does nothing else", () => {
  vi.useFakeTimers({ now: 1_000_000 });
  onTestFinished(() => void vi.useRealTimers());
  const { node, connections } = world();
  const queries = { answerWith: vi.fn<(answer: (query: unknown) => unknown) => void>(), ask: vi.fn() };
  const slotLoad = new SlotLoad();
  const [inspect, hotKeys] = [vi.spyOn(node, "inspect"), vi.spyOn(slotLoad, "hotKeys")];
  const config = { addresses: { host: "127.0.0.1" }, listenHost: "127.0.0.1" } as NodeConfig;
  const whole = Object.assign(node, { components: { queries, host: { slotLoad } } }) as unknown as Node;
  const opened = openConsole(config, whole, connections, new GrpcStatistics(), {} as EventService);
  inspect.mockClear();
  vi.advanceTimersByTime(4_000_000);
  expect([inspect, queries.ask, hotKeys].map(({ mock }) => mock.calls.length)).toEqual([400, 0, 0]);
  expect(queries.answerWith.mock.calls[0]?.[0]({ topic: "history", afterMs: 0 })).toHaveLength(360);
  opened.close();
  expect(vi.getTimerCount()).toBe(0);
});
