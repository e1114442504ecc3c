import { expect, onTestFinished, test, vi } from "vitest";
import { EMPTY_BYTES, latin1Bytes } from "../../base/index.ts";
import { commandByName, type Handler, integer } from "../../execution/commands/index.ts";
import { TestCluster } from "./testing/cluster.ts";

test("the coordinator neither commits nor sends what a handler does after a cache miss", () => {
  const cluster = new TestCluster(3);
  cluster.direct(["set", "a", "x".repeat(10_000)]);
  cluster.direct("set b kept");
  // The coordinator now knows that the keys exist, but lacks the long value.
  cluster.run("exists a b");
  let misses = 0;
  const spy = vi.spyOn(commandByName(latin1Bytes("del")) as { run: Handler }, "run");
  onTestFinished(() => spy.mockRestore());
  spy.mockImplementation((context, slot, [one = EMPTY_BYTES, other = EMPTY_BYTES]) => {
    const row = context.get(slot, one);
    if (row === undefined) misses += 1;
    if (!row) context.delete(slot, other);
    return integer(row?.payload.length ?? 0);
  });
  expect([cluster.run("del a b"), cluster.direct("get b"), misses]).toEqual(["10000", '"kept"', 1]);
});
