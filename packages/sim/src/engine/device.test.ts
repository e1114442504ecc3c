import { expect, test } from "vitest";
import { WorkingStore } from "./testing/working-store.ts";

/** Applies entries and flushes until the process exits, and checks that nothing durable is lost. */
function workUntilError(store: WorkingStore): void {
  while (store.error === undefined) {
    store.entry();
    const flush = store.flush();
    store.wait(() => flush.done);
  }
  const { durable, error } = store;
  store.open();
  expect(store.found?.applied).toBeGreaterThanOrEqual(durable);
  store.error = error;
}

test("a write error terminates the node and does not count as corruption", () => {
  const store = new WorkingStore(1n);
  store.open();
  store.disk.failNext.write = true;
  workUntilError(store);
  expect(store.error).toMatchObject({ code: "SHERD_ENGINE_FAILED" });
  expect(store.error?.message).toContain("EIO");
});

test("a read error of the whole device terminates the node", () => {
  const store = new WorkingStore(2n);
  store.open();
  store.disk.failNext.read = true;
  workUntilError(store);
  expect(store.error).toMatchObject({ code: "SHERD_ENGINE_FAILED" });
});
