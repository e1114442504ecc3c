import { describe, expect, test } from "vitest";
import { latin1Bytes } from "../../base/index.ts";
import { CLAUSES_MAX, NESTING_MAX, PATTERNS_MAX, QUERY_BYTES_MAX, QUERY_VALUES_MAX } from "../index.ts";
import { compile, errorOf, finds, hash, queryText, schemaOf } from "../testing/helpers.ts";

const SCHEMA = schemaOf(
  "SCHEMA t TAG c TAG CASESENSITIVE e TAG INDEXEMPTY INDEXMISSING n NUMERIC m NUMERIC INDEXMISSING x TAG NOINDEX a.b TAG",
);
const V2 = "DIALECT 2 PARAMS 10 p A|b* low 1.5 top +inf empty  glob a?c";
const parse = (query: string, options = V2): string => queryText(compile(SCHEMA, query, options).query, SCHEMA);

describe.each(["DIALECT 1", V2])("with %s", (options) => {
  test.each([
    ["*", "and()"],
    [" ( * ) ", "and()"],
    ["(*) (@t:{a})", "t=a"],
    ["", "or()"],
    ["@t:{ New York | Los Angeles }", "t=new york;los angeles"],
    ["@t : {to be}", "t=to be"],
    ["@t:{ÄΣ} @c:{ÄΣ}", "and(t=äσ c=ÄΣ)"],
    [String.raw`@t:{1f\-a\ b\|\}\\\*\$|\ x\ }`, String.raw`t=1f-a b|}\*$; x `],
    ["@t:{a-b.c@d,e's|-1.5}", "t=a-b.c@d,e's;-1.5"],
    [String.raw`@t:{"a|b} \"c\" \d*" | 'x y'}`, String.raw`t=a|b} "c" \d*;x y`],
    [String.raw`@t:{Ab\ c*|*x|w'd\*?'|w'E\?'}`, "t=e?;ab c…;…;d*…"],
    ['@e:{""}', "e="],
    [String.raw`@a\.b:{x}`, "a.b=x"],
    ["@t:{a}@t:{b}", "and(t=a t=b)"],
    ["@n:[1 2] @n:[(-1.5 (1e+16]", "and(n[1 2] n(-1.5 10000000000000000))"],
    ["@n:[ -inf, +INF ] @n:[(1e-05 inf]", "and(n[-Infinity Infinity] n(0.00001 Infinity])"],
    ["@n:[2 1] | @n:[(1 1]", "or()"],
    ["@x:{a}", "or()"],
    ["-@x:{a}", "and()"],
    ["@t:{a} AND @t:{b} (the)", "and(t=a t=b)"],
    ["the", "or()"],
    ["(-(@t:{a})) (@t:{b})", "and(not(t=a) t=b)"],
    ["((@t:{a})| (@t:{b}))| -(@n:[1 1])", "or(t=a t=b not(n[1 1]))"],
    ["-@t:{a} -@t:{b}", "and(not(t=a) not(t=b))"],
    ["-(-@t:{a})", "t=a"],
  ])("%s", (query, expected) => expect(parse(query, options)).toBe(expected));

  test.each([
    "()",
    "(@t:{a}",
    "@t:{a})",
    "@t:{}",
    "@t:{a|}",
    "@t:{a",
    "@t:{a\\",
    "@t:{*}",
    "@t:{a*b}",
    "@t:{a *}",
    "@t:{a{b}",
    '@t:{"a}',
    "@t:{a $p}",
    "@t:",
    "@t",
    "@:{a}",
    "@t:{a} |",
    "| @t:{a}",
    "-",
    "@t:{a} *",
    "@n:[]",
    "@n:[(1]",
    "@n:[1 2 3]",
    "@n:[1 x]",
    "@n:[nan 1]",
    "@n:[1 2",
  ])("%s is a syntax error", (query) =>
    expect(errorOf(() => parse(query, options))).toMatch(/^Syntax error at offset \d+ near /),
  );

  test("a search of shapes is refused by name", () =>
    expect(errorOf(() => parse("@g:[WITHIN $p]", options))).toBe("ERR a search of shapes (WITHIN) is not supported"));
});

test.each([
  ["a b | c", "and(a or(b c))", "or(and(a b) c)"],
  ["a | b c", "and(or(a b) c)", "or(a and(b c))"],
  ["-a b", "not(and(a b))", "and(not(a) b)"],
  ["-(a) (b)", "not(and(a b))", "and(not(a) b)"],
  ["-a | b", "not(or(a b))", "or(not(a) b)"],
  ["a -b c -d", "and(a not(and(b c)) not(d))", "and(a not(b) c not(d))"],
  ["a | -b c", "or(a not(and(b c)))", "or(a and(not(b) c))"],
])("the dialects read %s differently", (letters, first, second) => {
  const query = letters.replace(/\w/g, "@t:{$&}");
  expect([parse(query, ""), parse(query)].map((text) => text.replaceAll("t=", ""))).toEqual([first, second]);
});

test.each([
  ["@t:{$p} @c:{ $p | x }", "and(t=a|b* c=A|b*;x)"],
  ["@t:{$p*|w'$glob'}", "t=a|b*…;a…"],
  ["@e:{$empty}", "e="],
  ["@n:[($low $top] @n:[-$top -$low]", "and(n(1.5 Infinity] n[-Infinity -1.5])"],
  ["@n:[5]", "n[5 5]"],
  ["@n==5 @n != $low", "and(n[5 5] not(n[1.5 1.5]))"],
  ["@n>1 @n>=-2 @n<3 @n<=4", "and(n(1 Infinity] n[-2 Infinity] n[-Infinity 3) n[-Infinity 4])"],
  ["ismissing(@e) -ismissing( @m )", "and(e=<missing> not(m=<missing>))"],
])("%s needs dialect 2", (query, expected) => {
  expect(parse(query)).toBe(expected);
  expect(errorOf(() => parse(query, `${V2} DIALECT 1`))).toMatch(/^Syntax error .* needs DIALECT 2$/);
});

test.each([
  ["@t:{a} @n:[1 ?]", "Syntax error at offset 13 near ?]"],
  ["@t:{$q}", "No such parameter `q`"],
  ["@n:[$p 1]", "Invalid numeric value (A|b*) for a parameter"],
  ["@t:{$empty}", "Use `INDEXEMPTY` in field creation in order to index and query for empty strings"],
  ["ismissing(@t)", "'ismissing' requires field 't' to be defined with 'INDEXMISSING'"],
])("the error of %s", (query, message) => expect(errorOf(() => parse(query))).toBe(message));

test.each([
  ["@user:{a}", "Unknown field at offset 0 near @user:{a}"],
  ["@n:{1}", "Expected a TAG field at offset 0 near @n:{1}"],
  ["@t:[1 1]", "Expected a NUMERIC field at offset 0 near @t:[1"],
])("%s matches nothing in dialect 1, and fails in dialect 2", (query, message) => {
  expect(parse(`(@t:{a}) (${query})`, "")).toBe("or()");
  expect(errorOf(() => parse(query))).toBe(message);
});

test("stop words are those of the index", () => {
  const schema = schemaOf("STOPWORDS 1 Über SCHEMA t TAG");
  expect(queryText(compile(schema, "@t:{a} ÜBER").query, schema)).toBe("t=a");
  expect(queryText(compile(schema, "@t:{a} AND").query, schema)).toBe("or()");
  expect(parse("@t:{a} AND", "NOSTOPWORDS")).toBe("or()");
});

test("FILTER and INKEYS narrow the query", () => {
  expect(parse("* ", "FILTER n (1 +inf FILTER m -inf 2 INKEYS 2 a b")).toBe(
    "and(n(1 Infinity] m[-Infinity 2] keys(a b))",
  );
  expect(parse("", "INKEYS 1 a")).toBe("or()");
  expect(errorOf(() => parse("*", "FILTER z 1 2 DIALECT 2"))).toBe("Unknown field in FILTER: z");
});

test("no tag or pattern selects a missing field", () => {
  for (const query of ["@e:{\\ \xff}", "@e:{\\ *}", "@e:{*\xff}", "@e:{w'*'}"])
    expect(finds(SCHEMA, compile(SCHEMA, latin1Bytes(query), V2).query, hash({})), query).toBe(false);
  expect(finds(SCHEMA, compile(SCHEMA, "ismissing(@e)", V2).query, hash({}))).toBe(true);
  expect(finds(SCHEMA, compile(SCHEMA, "ismissing(@e)", V2).query, hash({ e: latin1Bytes(" \xff") }))).toBe(false);
});

test.each(["DIALECT 1", V2])("a chain of conditions in nested parentheses is one level, with %s", (options) => {
  const chain = (depth: number): string => `${"(".repeat(depth)}@t:{a}${" | @t:{b})".repeat(depth)}`;
  expect(parse(chain(NESTING_MAX), options)).toBe(`or(t=a${" t=b".repeat(NESTING_MAX)})`);
  for (const query of [chain(NESTING_MAX + 1), "(".repeat(100_000), "-".repeat(100_000)])
    expect(errorOf(() => parse(query, options))).toMatch("too many nested parentheses");
});

test("a list may have 100,000 tags", () => {
  const { query } = compile(SCHEMA, `@t:{${Array.from({ length: 100_000 }, (_, at) => at).join("|")}}`);
  expect(query.kind === "terms" && query.terms.length).toBe(100_000);
});

test.each([
  ["clauses", "@n:[1 1] ".repeat(CLAUSES_MAX + 1), ""],
  ["parentheses and negations", "(((((@n:[1 1])))))".repeat(CLAUSES_MAX), ""],
  ["levels", `${"-(@t:{a} ".repeat(65)}${")".repeat(65)}`, ""],
  ["tags in a query", `@t:{a${"|a".repeat(QUERY_VALUES_MAX)}}`, ""],
  ["bytes in a tag", `@t:{${"a".repeat(32 * 1024 + 1)}}`, ""],
  ["patterns", "@t:{a*} ".repeat(PATTERNS_MAX + 1), ""],
  ["bytes from a pattern's first wildcard", `@t:{*${"a".repeat(255)}}`, ""],
  ["bytes from a pattern's first wildcard", `@t:{w'${"?".repeat(256)}'}`, ""],
  ["bytes in the tags", `@c:{$p${"|$p".repeat(256)}}`, `DIALECT 2 PARAMS 2 p ${"a".repeat(32_768)}`],
  ["bytes in a word", "a".repeat(32 * 1024 + 1), ""],
  ["bytes in a query", " ".repeat(QUERY_BYTES_MAX + 1), ""],
])("a query with too many %s is refused", (what, query, options) => {
  expect(errorOf(() => compile(SCHEMA, query, options))).toMatch(`ERR too many ${what}`);
});
