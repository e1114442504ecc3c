import { expect, test, vi } from "vitest";
import { collectGarbage } from "../../../scripts/worker-memory.ts";
import { ask } from "./testing/ask.ts";
import { Scenario } from "./testing/scenario.ts";

test.each<[string, (scenario: Scenario) => unknown]>([
  ["a spy on one of its objects", ({ cluster }) => vi.spyOn(cluster.hosts[0]!, "start")],
  ["a mock that was called with it", (scenario) => vi.fn()(scenario)],
  ["the fast path of a collection", (scenario) => ask(scenario, 0, "hset h a 1", "hset h b 2", "hget h a")],
])("%s does not keep a finished cluster in memory", async (_, use) => {
  const start = (): Scenario => new Scenario(1n, { shards: 1 });
  const run = (scenario: Scenario): WeakRef<object> => {
    use(scenario);
    return new WeakRef(scenario.world);
  };
  const finished = run(start());
  start();
  const isKept = (): boolean => {
    collectGarbage();
    return finished.deref() !== undefined;
  };
  await expect.poll(isKept).toBe(false);
});

test("a spy that only its object refers to is still restored", async () => {
  const object = { answer: () => 1 };
  vi.spyOn(object, "answer").mockReturnValue(2);
  await new Promise(setImmediate);
  collectGarbage();
  vi.restoreAllMocks();
  expect(object.answer()).toBe(1);
});
