import { expect, test } from "vitest";
import { RequestIds } from "./request-ids.ts";

test("a request id may be reused by the same process, but not by a later one", () => {
  const numbers = new RequestIds("n1");
  numbers.given("request", 7, 1);
  numbers.given("request", 7n, 1);
  numbers.given("round", 7, 2);
  numbers.given("request", 8, 2);
  expect(() => numbers.given("request", 7, 2)).toThrow("request 7 was used by boot 1 and by boot 2");
});
