import { expect, test } from "vitest";
import { parseSearchOptions, type SearchOptions } from "./index.ts";
import { argsOf, errorOf } from "./testing/helpers.ts";

const parse = (options: string): SearchOptions => parseSearchOptions([...argsOf("idx *"), ...argsOf(options)]);

test.each<[string, Partial<SearchOptions>]>([
  ["", { index: "idx", dialect: 1, offset: 0, count: 10, hasContent: true, isDescending: false, withSortKeys: false }],
  ["limit 1 999999 dialect 2 withsortkeys", { offset: 1, count: 999_999, dialect: 2, withSortKeys: true }],
  ["NOCONTENT RETURN 1 a", { hasContent: false }],
  ["RETURN 0", { hasContent: false }],
  [
    "RETURN 4 $.a as b c",
    {
      returned: [
        { source: "$.a", name: "b" },
        { source: "c", name: "c" },
      ],
    },
  ],
  ["SORTBY desc", { sortBy: "desc", isDescending: false }],
  ["SORTBY n desc WITHCOUNT", { sortBy: "n", isDescending: true }],
  ["VERBATIM INORDER SLOP 2 WITHOUTCOUNT", { isVerbatim: true, isOrdered: true, slop: 2, scorer: "BM25STD" }],
  ["LANGUAGE French INFIELDS 2 a b SCORER tfidf", { language: "french", inFields: ["a", "b"], scorer: "TFIDF" }],
  ["SCORER BM25 SLOP -1 INFIELDS 0", { scorer: "BM25STD", slop: Infinity, inFields: undefined }],
  ["TIMEOUT 50", { timeoutMs: 50 }],
  ["TIMEOUT 0", { timeoutMs: undefined }],
])("the options %j", (options, expected) => expect(parse(options)).toMatchObject(expected));

test.each([
  ["LIMIT 1 1000000", "LIMIT exceeds maximum of 1000000"],
  ["LIMIT 0 -1", "Bad arguments for LIMIT: Expected a number from 0 to 1000000"],
  ["LIMIT 0", "Bad arguments for LIMIT: Expected an argument, but none provided"],
  ["TIMEOUT soon", "Bad arguments for TIMEOUT: Could not convert argument to expected type"],
  ["DIALECT 3", "ERR DIALECT 3 is not supported; use DIALECT 2"],
  ["DIALECT 0", "Bad arguments for DIALECT: Expected 1 or 2"],
  ["RETURN 2 a AS LIMIT 0 1", "Bad arguments for RETURN: Expected an argument, but none provided"],
  ["SORTBY a SORTBY b", "Multiple SORTBY steps are not allowed"],
  ["SORTBY a ASC b DESC", "Unknown argument `b`"],
  ["PARAMS 1 a", "Parameters must be specified in PARAM VALUE pairs"],
  ["PARAMS 4 a 1 a 2", "Duplicate parameter `a`"],
  ["SCORER HAMMING", "ERR the scorer HAMMING is not supported"],
  ["GEOFILTER g 1 2 3 yards", "Invalid GeoFilter unit. The units are m, km, mi and ft"],
  [
    "GEOFILTER g 1 89 3 km",
    "Invalid GeoFilter lat/lon. The longitude comes first, and the latitude may be up to 85.05 degrees",
  ],
  ["GEOFILTER g 1 2 x km", "Invalid GeoFilter radius"],
  ["FILTER n 1 (x", "Bad upper range: (x"],
  ...["HIGHLIGHT", "SUMMARIZE", "WITHPAYLOADS"].map((option) => [
    option,
    `ERR the option ${option} of FT.SEARCH is not supported`,
  ]),
])("%s is refused", (options, message) => expect(errorOf(() => parse(options))).toBe(message));

test("RETURN has a limit", () => {
  expect(errorOf(() => parse(`RETURN 1025${" a".repeat(1_025)}`))).toMatch("too many fields in RETURN");
});
