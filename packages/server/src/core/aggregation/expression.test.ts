import { expect, test } from "vitest";
import { latin1, utf8Bytes } from "../base/index.ts";
import { aggregate } from "./testing/run.ts";

const encoded = (text: string): string => latin1(utf8Bytes(text));
const valueOf = (expression: string, hash = { n: "7", t: "Hello" }): unknown =>
  aggregate(["APPLY", encoded(expression), "AS", "v", "PARAMS", "2", "p", "5"], [hash]).rows[0]?.["v"];

/** Thursday, 29 February 2024, 13:05:09. */
const TIME = 1_709_211_909;

test.each<[string, unknown]>([
  ["1 + 2 * 3 - 4 / 8", "6.5"],
  ["10-@n-1", "2"],
  ["2^3^2 % 100 + -2^2", "16"],
  ["1 < 2 == 1 && !0 || 0", "1"],
  ["1/3", "0.333333333333"],
  ["1/3e7", "3.33333333333e-08"],
  ["1e13/3", "3.33333333333e+12"],
  ["2^62", "4611686018427387904"],
  ["1/0", "nan"],
  ["-inf * 0 == -inf * 0", "0"],
  ["1^inf", "1"],
  ["0 * -1", "0"],
  ["'10' > 9", "1"],
  ["'10' > '9'", "0"],
  ["@t == 0", "0"],
  ["$p * @n", "35"],
  ["NULL + 1", null],
  ["exists(@m) && @m > 0", "0"],
  ["case(exists(@m), @m, 'none')", "none"],
  [String.raw`'it\'s \d "a"'`, String.raw`it's \d "a"`],
  ["floor(-0.5) + ceil(0.5) + abs(-2) + sqrt(9) + log2(8) + log(exp(1))", "9"],
  ["abs(@t)", "nan"],
  ["upper('école')", encoded("ÉCOLE")],
  ["LOWER(@t)", "hello"],
  ["upper(1)", null],
  ["strlen('é')", "2"],
  ["startswith(@t, 'He') + contains('aaaa', 'aa') + contains(@t, '')", "9"],
  ["substr(@t, 1, 2)", "el"],
  ["substr(@t, -3, -1)", "ll"],
  ["substr(@t, -9, 2)", ""],
  ["format('%s: %s%% %s', @t, @n, NULL)", "Hello: 7% (null)"],
  ["split(' a, b ,,c')", ["a", "b", "c"]],
  ["split('a-;b|c', ';|', '-')", ["a", "b", "c"]],
  [`timefmt(${TIME})`, "2024-02-29T13:05:09Z"],
  [`timefmt(${TIME}, '%c|%j %U %V %u %I%p %y %% %q')`, "Thu Feb 29 13:05:09 2024|060 08 09 4 01PM 24 % %q"],
  ["timefmt(1609459200, '%G-%V')", "2020-53"],
  ["timefmt(1e300)", null],
  ["parsetime('2024-02-29T13:05:09Z')", `${TIME}`],
  ["parsetime('29 february 24, 2:05:09 pm +01:00', '%d %B %y, %r %z')", `${TIME}`],
  ["parsetime('2024-02', '%Y-%m')", "1706745600"],
  ["parsetime('2024-13-01', '%F')", null],
  [
    `format('%s %s %s %s', minute(${TIME}), hour(${TIME}), day(${TIME}), month(${TIME}))`,
    "1709211900 1709211600 1709164800 1706745600",
  ],
  [`format('%s %s %s', year(${TIME}), monthofyear(${TIME}), dayofmonth(${TIME}))`, "2024 1 29"],
  [`format('%s %s', dayofweek(${TIME}), dayofyear(${TIME}))`, "4 59"],
  ["day(-1)", null],
  ["geodistance('13.361389,38.115556', 15.087269, 37.502669)", "166274.26"],
  ["geodistance('nowhere', '1,2')", "nan"],
])("%s is %j", (expression, expected) => expect(valueOf(expression)).toEqual(expected));

test.each<[string, RegExp]>([
  ["1 +", /Syntax error at offset 3/],
  ["(1", /Syntax error/],
  ["'a", /Syntax error/],
  ["1 = 1", /Syntax error/],
  ["n", /Unknown symbol 'n'/],
  ["@x", /Property `x` not loaded/],
  ["@m + 1", /consider using EXISTS if applicable for m/],
  ["@t * 2", /Could not convert `Hello`/],
  ["$q", /No such parameter/],
  ["concat('a')", /Unknown function name 'concat'/],
  ["matched_terms()", /matched_terms is not supported/],
  ["abs(1, 2)", /number of arguments/],
  ["strlen(-1)", /expected a string/],
  ["format('%d', 1)", /Unknown format specifier/],
  ["format('%s')", /Not enough arguments/],
])("%s fails", (expression, error) => expect(() => valueOf(expression)).toThrow(error));

test("nesting is limited, but not the length of a chain", () => {
  for (const opening of ["(", "!", "-", "abs(", "2^"])
    expect(() => valueOf(opening.repeat(20_000))).toThrow(/levels of nesting/);
  expect(valueOf(`${"(@n == 1 && @t == 'a') || ".repeat(5_000)}1`)).toBe("1");
  expect(valueOf(`${"1+".repeat(50_000)}1`)).toBe("50001");
  expect(() => valueOf("1+".repeat(200_000))).toThrow(/bytes in the expressions/);
});

test("texts cannot grow without bound, and neither can the work for one row", () => {
  const doubling = "APPLY format('%s%s',@t,@t) AS t ";
  expect(() => aggregate(doubling.repeat(40), [{ t: "ab" }])).toThrow(/bytes in the result of format/);
  const long = doubling.repeat(18);
  expect(aggregate(`${long} APPLY strlen(@t) AS t`, [{ t: "a," }]).rows).toEqual([{ t: `${2 ** 19}` }]);
  for (const costly of ["split(@t)", "contains(@t,substr(@t,0,9999))", "timefmt(0,@t)", `${"strlen(@t)+".repeat(99)}1`])
    expect(() => aggregate(`${long} FILTER ${costly}`, [{ t: "a," }])).toThrow(/too much work for one row/);
});
