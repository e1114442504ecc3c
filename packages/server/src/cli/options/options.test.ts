import { expect, test } from "vitest";
import { decimalIn, integerIn, parseMix, rangeIn } from "./options.ts";

test("integers must be within bounds and have no trailing characters", () => {
  const parse = integerIn(1, 100);
  expect([parse("1"), parse("100"), parse("007")]).toEqual([1, 100, 7]);
  for (const text of ["0", "101", "", " 1", "1.5", "1e2", "-1", "0x10", "9".repeat(40)]) {
    expect(() => parse(text), text).toThrow("Expected an integer from 1 to 100.");
  }
});

test("decimals may have a fraction, and must be within bounds", () => {
  const parse = decimalIn(0.001, 100);
  expect(["0.001", "1.5", "007", "100"].map(parse)).toEqual([0.001, 1.5, 7, 100]);
  for (const text of ["0", "0.0009", "100.1", "", ".7", "7.", "0,5", "1e2", "-1"]) {
    expect(() => parse(text), text).toThrow("Expected a number from 0.001 to 100.");
  }
});

test("ranges are inclusive, and a single number is a range", () => {
  const parse = rangeIn(8, 1024);
  expect(parse("30-50")).toEqual({ min: 30, max: 50 });
  expect(parse("40")).toEqual({ min: 40, max: 40 });
  for (const text of ["50-30", "7-9", "8-1025", "8-", "-8", "8-9-10", "a-b", ""]) {
    expect(() => parse(text), text).toThrow("Expected a number or a range within 8-1024");
  }
});

test("a mix is parsed from weights", () => {
  expect(parseMix("put=.5,get=.25,delete=.25")).toEqual({ put: 0.5, get: 0.25, delete: 0.25 });
  expect(parseMix("get=3, put=1")).toEqual({ put: 0.25, get: 0.75, delete: 0 });
  for (const text of ["", "put", "put=", "put=x", "set=1", "put=1,put=1", "put=-1", "put=1;get=1"]) {
    expect(() => parseMix(text), text).toThrow("Expected weights such as put=.5,get=.25,delete=.25");
  }
  expect(() => parseMix("put=0,get=0")).toThrow("above 0");
});
