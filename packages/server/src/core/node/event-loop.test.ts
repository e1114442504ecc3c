import { expect, test } from "vitest";
import { EventLoop } from "./event-loop.ts";

/** Runs one tick, and returns the methods that it has called, such as `log.tick`. */
function callsOfTick(isWaiting: boolean): string[] {
  const calls: string[] = [];
  const stub = (path: string): unknown =>
    new Proxy(() => undefined, {
      get: (_, name) => stub(`${path}.${String(name)}`),
      apply: () => void calls.push(path),
    });
  const given: Record<string, unknown> = {
    env: { monotonicMs: () => 0, requestIteration: () => undefined },
    opening: { isWaiting, isOpen: false, runIteration: () => false },
    recovery: { isHalted: false },
    replicas: new Map(),
  };
  const loop = new EventLoop(new Proxy({}, { get: (_, name: string) => given[name] ?? stub(name) }) as never);
  loop.tick(1);
  loop.runIteration();
  return calls;
}

test.each(["log.tick", "store.tick"])("a node that waits to open an old directory leaves out %s", (upkeep) => {
  expect(callsOfTick(false)).toContain(upkeep);
  expect(callsOfTick(true)).not.toContain(upkeep);
});
