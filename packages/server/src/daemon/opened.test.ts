import { expect, test } from "vitest";
import { Opened } from "./opened.ts";

test("resources close in reverse order even if one fails, and the first failure is thrown", async () => {
  const told: string[] = [];
  const opened = new Opened((what) => told.push(what));
  const closed: string[] = [];
  opened.add("the network", () => void closed.push("network"));
  opened.add("a part", () => Promise.reject(new Error("later")));
  opened.add("the log", async () => {
    await Promise.resolve();
    closed.push("log");
  });
  opened.add("another part", () => {
    throw new Error("first");
  });
  opened.add("the ports", () => void closed.push("fronts"));
  await expect(opened.close()).rejects.toThrow("first");
  expect(closed).toEqual(["fronts", "log", "network"]);
  expect(told).toEqual(["the ports", "another part", "the log", "a part", "the network"]);
  await opened.close();
  expect(closed).toHaveLength(3);
});

test("closing names the resource that is being closed", async () => {
  const opened = new Opened();
  let end: () => void = () => {};
  opened.add("the network", () => {});
  opened.add("the log", () => new Promise<void>((resolve) => (end = resolve)));
  opened.add("the ports", () => {});
  expect(opened.closing).toBeUndefined();
  const closing = opened.close();
  await Promise.resolve();
  expect(opened.closing).toMatch(/^the log has been closing for \d+ ms$/);
  end();
  await closing;
  expect(opened.closing).toBeUndefined();
});
