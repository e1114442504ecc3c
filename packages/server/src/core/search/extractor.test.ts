import { expect, test } from "vitest";
import { utf8 } from "../base/index.ts";
import { FlatText } from "../json/index.ts";
import { DOCUMENT_VALUES_MAX, type Document, TERM_BYTES_MAX } from "./index.ts";
import { chunkedJson, extractorOf, hash, json, RecordingSink, schemaOf, termText } from "./testing/helpers.ts";

type Values = (string | number)[] | string;

function extract(line: string, document: Document): { values: Values; sortTexts: string[] } {
  const sink = new RecordingSink();
  const failure = extractorOf(schemaOf(line)).extract(document, sink);
  const values = sink.values.map(([, value]) => (typeof value === "number" ? value : termText(value)));
  return { values: failure ?? values, sortTexts: sink.sortTexts.map(([, text]) => text) };
}

const INVALID_NUMBER = "Invalid numeric value (field `f`)";

test.each<[string, string | undefined, Values]>([
  ["TAG", " Red ,\tdark  BLUE,, ,ÉTÉ\n", ["red", "dark  blue", "été"]],
  ["TAG CASESENSITIVE SEPARATOR |", "A,b | É", ["A,b", "É"]],
  ["TAG", "", []],
  ["TAG INDEXEMPTY", "a, ,", ["a", "", ""]],
  ["TAG INDEXMISSING", "", []],
  ["TAG INDEXMISSING", undefined, ["<missing>"]],
  ["TAG", undefined, []],
  ["TAG NOINDEX", "a", []],
  ["NUMERIC INDEXMISSING", undefined, ["<missing>"]],
  ["NUMERIC", "-12.50", [-12.5]],
  ["NUMERIC", "-0", [0]],
  ["NUMERIC", "+.5E1", [5]],
  ["NUMERIC", "-Inf", [-Infinity]],
  ...["", "-", " 1", "1 ", "1,2", "1.2.3", "nan", "1e999", "1e"].map((text): [string, string, Values] => [
    "NUMERIC",
    text,
    INVALID_NUMBER,
  ]),
  ["NUMERIC NOINDEX", "bad", []],
  ["NUMERIC SORTABLE NOINDEX", "bad", INVALID_NUMBER],
])("a hash's %s field with %j", (type, value, expected) => {
  const document = hash(value === undefined ? { other: "x" } : { other: "x", f: value });
  expect(extract(`SCHEMA f ${type}`, document).values).toEqual(expected);
});

const wrongType = (field: string, type: string): string =>
  `Invalid JSON type: a ${field} field cannot index a value of type ${type} (field \`f\`)`;

test.each<[string, string, string, Values]>([
  ["$.f", "TAG", '{"x":{"f":"inner"},"f":" A,b "}', [" a,b "]],
  ["$.f", "TAG SEPARATOR ,", '{"f":[" A,b ","c"]}', ["a", "b", "c"]],
  ["$.f", "TAG", String.raw`{"\"f":1,"f":"\"\u00c9\n\\"}`, ['"é\n\\']],
  ["$.f", "TAG", '{"f":[true,null,false,""]}', ["true", "false"]],
  ["$.f", "TAG INDEXEMPTY", '{"f":""}', [""]],
  ["$.f", "TAG INDEXMISSING", '{"f":null}', []],
  ["$.f", "TAG INDEXMISSING", '{"f":[]}', []],
  ["$.f", "TAG INDEXMISSING", "{}", ["<missing>"]],
  ["$.f", "TAG INDEXMISSING", '["f","x"]', ["<missing>"]],
  ["$.f[*]", "TAG INDEXMISSING", '{"f":[]}', ["<missing>"]],
  ["$.f", "TAG", '{"f":1}', wrongType("TAG", "integer")],
  ["$.f", "TAG", '{"f":{}}', wrongType("TAG", "object")],
  ["$.f", "TAG", '{"f":["a",["b"]]}', wrongType("TAG", "array")],
  ["$..f", "TAG", '{"f":"a","x":{"f":"b"}}', ["a", "b"]],
  ["$..f", "TAG", '{"f":"a","x":{"f":["b"]}}', wrongType("TAG", "array")],
  ["$", "TAG", '"A"', ["a"]],
  ["f", "TAG", '{"f":"a"}', ["a"]],
  ['$["a:b"]', "TAG", '{"a:b":"c"}', ["c"]],
  ["$.a+1", "TAG", '{"a":1}', []],
  ["$.f", "NUMERIC", '{"f":[3,null,-1.5e300,18446744073709551615]}', [3, -1.5e300, 2 ** 64]],
  ["$.x[?(@.ok==true)].n", "NUMERIC", '{"x":[{"n":1},{"n":2,"ok":true}]}', [2]],
  ["$.f", "NUMERIC", '{"f":"1"}', wrongType("NUMERIC", "string")],
  ["$.f", "NUMERIC", '{"f":true}', wrongType("NUMERIC", "boolean")],
  ["$.x[?(@.*==1)]", "NUMERIC", '{"x":[[1,2]]}', expect.stringContaining("matches several values")],
])("%s as %s in %s", (path, type, text, expected) => {
  for (const document of [json(text), chunkedJson(text)])
    expect(extract(`ON JSON SCHEMA ${path} AS f ${type}`, document).values).toEqual(expected);
});

test("only a hash's SORTABLE field is sorted without its case", () => {
  const types = ["TAG", "TAG SORTABLE", "TAG SORTABLE UNF", "TAG CASESENSITIVE SORTABLE", "TAG SORTABLE NOINDEX"];
  const schema = `SCHEMA ${types.map((type, at) => `f AS f${at} ${type}`).join(" ")}`;
  expect(extract(schema, hash({ f: "É, b" })).sortTexts).toEqual(["É, b", "é, b", "É, b", "É, b", "é, b"]);
  expect(extract("ON JSON SCHEMA $.f TAG SORTABLE", json('{"f":[null,"B","a"]}')).sortTexts).toEqual(["B"]);
});

test("a hash's field is listed once, also if several fields index it", () => {
  const line = "SCHEMA a TAG a AS n NUMERIC b TAG";
  expect(extractorOf(schemaOf(line)).hashFields.map(utf8)).toEqual(["a", "b"]);
  expect(extract(line, hash({ b: "x", a: "1" })).values).toEqual(["1", 1, "x"]);
});

function termLengthsOf(f: string): number[] {
  const lengths: number[] = [];
  const term = (_field: number, _bytes: Uint8Array, from: number, to: number): void => void lengths.push(to - from);
  extractorOf(schemaOf("SCHEMA f TAG")).extract(hash({ f }), Object.assign(new RecordingSink(), { term }));
  return lengths;
}

test("a tag that is too long is cut, and its document keeps its other tags", () => {
  expect(extract("SCHEMA f TAG", hash({ f: "a".repeat(TERM_BYTES_MAX) })).values).toHaveLength(1);
  // The folded form of this letter is one byte longer.
  for (const f of ["a".repeat(TERM_BYTES_MAX + 1), "Ⱥ".repeat(TERM_BYTES_MAX / 2)])
    expect(termLengthsOf(`${f}more,b`)).toEqual([TERM_BYTES_MAX + 1, 1]);
  const list = extract("SCHEMA f TAG", hash({ f: `${"a".repeat(999)},`.repeat(40) }));
  expect([list.values.length, list.sortTexts[0]!.length]).toEqual([40, TERM_BYTES_MAX]);
});

test("a document has a limited number of values", () => {
  const extractor = extractorOf(schemaOf("SCHEMA t TAG n NUMERIC"));
  const sink = Object.assign(new RecordingSink(), { term: () => {} });
  const t = "a,".repeat(DOCUMENT_VALUES_MAX);
  expect(extractor.extract(hash({ t, n: "1" }), sink)).toMatch("more than 1000000 values and words");
  expect(extractor.extract(hash({ t }), sink)).toBeUndefined();
});

test("members of the root are found in one pass, which ends at the last of them", () => {
  // The rest of this text is never closed, so scanning it would fail an assertion.
  const bytes = new TextEncoder().encode('{"b":2,"skipped":[{"a":"no"}],"a":"x","rest":"...');
  const text = new FlatText(bytes, () => expect.unreachable("a path was evaluated by itself"));
  expect(extract("ON JSON SCHEMA $.a TAG $.b NUMERIC", { type: "json", text }).values).toEqual(["x", 2]);
});

test("an exception from the text passes through, and does not affect the next document", () => {
  const extractor = extractorOf(schemaOf("ON JSON SCHEMA $.a[*] TAG $.b NUMERIC"));
  const text = '{"a":["first tag","second tag"],"b":1}';
  const expected = new RecordingSink();
  extractor.extract(json(text), expected);
  const miss = new Error("cache miss");
  let callsLeft = Infinity;
  const document = chunkedJson(text, () => {
    callsLeft -= 1;
    if (callsLeft < 0) throw miss;
  });
  for (let calls = 0; calls < 8; calls += 1) {
    callsLeft = calls;
    expect(() => extractor.extract(document, new RecordingSink())).toThrow(miss);
    const sink = new RecordingSink();
    extractor.extract(json(text), sink);
    expect(sink).toEqual(expected);
  }
});

test.each([0, 20, 20_000])(
  "text beyond %i bytes is reported in steps, with the same words and positions",
  (bytesMax) => {
    const extractor = extractorOf(schemaOf("ON JSON SCHEMA $.a AS a TEXT $.t AS t TAG $.b AS b TEXT NOSTEM"));
    const texts = ["short words", "the cats 東京都 ran ".repeat(2_000), "the", "x ".repeat(512), "last"];
    const document = json(JSON.stringify({ a: texts, t: "tag", b: "cats" }));
    const [whole, stepped] = [new RecordingSink(), new RecordingSink()];
    extractor.extract(document, whole);
    expect(extractor.isUnfinished).toBe(false);
    expect(extractor.extract(document, stepped, bytesMax)).toBeUndefined();
    expect(stepped.words).toHaveLength(bytesMax === 0 ? 0 : 2);
    let before = stepped.words.length;
    for (const _ of extractor.finish(stepped)) {
      expect(stepped.words.length - before).toBeLessThanOrEqual(512);
      before = stepped.words.length;
    }
    expect(JSON.stringify(stepped)).toBe(JSON.stringify(whole));
  },
);

test("postponed words count toward the limit of their document", () => {
  const extractor = extractorOf(schemaOf("SCHEMA f TEXT NOSTEM t TAG"));
  const sink = Object.assign(new RecordingSink(), { word: () => undefined });
  const document = hash({ f: "x ".repeat(DOCUMENT_VALUES_MAX), t: "tag" });
  expect(extractor.extract(document, sink, 0)).toBeUndefined();
  expect(run(extractor.finish(sink))).toMatch("values and words (field `f`)");

  function run<Result>(steps: Generator<number, Result>): Result {
    for (let step = steps.next(); ; step = steps.next()) if (step.done === true) return step.value;
  }
});
