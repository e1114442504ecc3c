import { expect, test } from "vitest";
import { parseMachines } from "./options.ts";

test("an agent's address may omit the port", () => {
  expect(parseMachines("10.0.0.1, db-b.example:7941,[2001:db8::1]:7942,[2001:db8::1]")).toEqual([
    { host: "10.0.0.1", port: 7940 },
    { host: "db-b.example", port: 7941 },
    { host: "2001:db8::1", port: 7942 },
    { host: "2001:db8::1", port: 7940 },
  ]);
});

test("invalid and duplicate addresses are rejected", () => {
  for (const wrong of [
    "",
    "a:b",
    "10.0.0.1:0",
    "10.0.0.1:65536",
    "0.0.0.0",
    "10.0.0.1,,",
    "http://10.0.0.1",
    "[a b]",
  ]) {
    expect(() => parseMachines(wrong)).toThrow("Expected addresses");
  }
  expect(() => parseMachines("10.0.0.1,10.0.0.1:7940")).toThrow("is listed twice");
});
