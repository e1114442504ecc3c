import { expect, test } from "vitest";
import { CleanupStack } from "./cleanup-stack.ts";

test("resources close in reverse order even if one fails, and the first failure is thrown", async () => {
  const told: string[] = [];
  const cleanup = new CleanupStack((what) => told.push(what));
  const closed: string[] = [];
  cleanup.add("the network", () => void closed.push("network"));
  cleanup.add("a part", () => Promise.reject(new Error("later")));
  cleanup.add("the log", async () => {
    await Promise.resolve();
    closed.push("log");
  });
  cleanup.add("another part", () => {
    throw new Error("first");
  });
  cleanup.add("the ports", () => void closed.push("fronts"));
  await expect(cleanup.close()).rejects.toThrow("first");
  expect(closed).toEqual(["fronts", "log", "network"]);
  expect(told).toEqual(["the ports", "another part", "the log", "a part", "the network"]);
  await cleanup.close();
  expect(closed).toHaveLength(3);
});

test("closing names the resource that is being closed", async () => {
  const cleanup = new CleanupStack();
  let end: () => void = () => {};
  cleanup.add("the network", () => {});
  cleanup.add("the log", () => new Promise<void>((resolve) => (end = resolve)));
  cleanup.add("the ports", () => {});
  expect(cleanup.closing).toBeUndefined();
  const closing = cleanup.close();
  await Promise.resolve();
  expect(cleanup.closing).toMatch(/^the log has been closing for \d+ ms$/);
  end();
  await closing;
  expect(cleanup.closing).toBeUndefined();
});
