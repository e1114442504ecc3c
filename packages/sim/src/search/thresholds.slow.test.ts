/** A reply must not depend on which of the internal paths has made it. */

import fc from "fast-check";
import { ADMISSION_LIMITS } from "sherd/core/execution/admission";
import { INDEX_LIMITS } from "sherd/core/execution/indexing";
import { PlainKernel } from "sherd/core/segments";
import { expect, test } from "vitest";
import { scaled } from "../../../server/src/core/base/testing/scale.ts";
import { type Argv, type Seen, showReply } from "../checkers/model/index.ts";
import { SearchScenario } from "../testing/search-scenario.ts";

const FIELDS = "id NUMERIC SORTABLE,city TAG SORTABLE,tags TAG,paid TAG,body TEXT,n NUMERIC".split(",");
const VECTOR = "VECTOR FLAT 6 TYPE INT8 DIM 2 DISTANCE_METRIC L2";
const schemaOf = (path: (name: string) => string): string =>
  [...FIELDS, `e ${VECTOR}`].map((field) => field.replace(/^\w+/, (name) => `${path(name)} AS ${name}`)).join(" ");
const CREATES = [
  `FT.CREATE h PREFIX 1 h: SCHEMA ${schemaOf((name) => name)}`,
  `FT.CREATE j ON JSON PREFIX 1 j: SCHEMA ${schemaOf((name) => `$.${name}`)}`,
];

/** The index cuts a text at 32 KiB, and an aggregation distrusts one of 8 KiB. */
const text = (...short: string[]) =>
  fc.oneof(
    { arbitrary: fc.constantFrom(...short), weight: 12 },
    fc
      .tuple(fc.constantFrom(8_191, 8_192, 32_768, 33_000), fc.constantFrom("a", "B"))
      .map(([length, end]) => "Long ".repeat(7_000).slice(0, length - 1) + end),
  );
const documentOf = fc.record({
  city: text("Paris", "PARIS", "Rome", "10115"),
  tags: fc.array(text("red", "Blue", "[x"), { minLength: 1, maxLength: 2 }),
  paid: fc.boolean(),
  body: text("short red text", "another text", "short"),
  n: fc.integer({ min: -3, max: 3 }),
  e: fc.tuple(fc.integer({ min: 1, max: 9 }), fc.integer({ min: 1, max: 9 })),
});
type Document = typeof documentOf extends fc.Arbitrary<infer Value> ? Value : never;

function writesOf(document: Document, id: number): Argv[] {
  const { tags, e } = document;
  const hash = { ...document, id, tags: tags.join(), e: String.fromCharCode(...e) };
  return [
    ["HSET", `h:${id}`, ...Object.entries(hash).flat().map(String)],
    ["JSON.SET", `j:${id}`, "$", JSON.stringify({ ...document, id })],
  ];
}

const words = (line: string): Argv => line.split(" ").map((word) => word.replaceAll("~", " "));
const KNN = "=>[KNN~99~@e~$q~AS~d] PARAMS 2 q \x03\x04";
/** Each orders its results completely, because the order of equals depends on the shards. */
const COMMANDS = [
  "FT.SEARCH _ * SORTBY id LIMIT 0 99",
  "FT.SEARCH _ short|long~-@n:[0~1] SORTBY id DESC RETURN 2 city n LIMIT 1 5",
  "FT.SEARCH _ @tags:{red|blue}~te* SORTBY id NOCONTENT LIMIT 0 99",
  "FT.SEARCH _ @e:[VECTOR_RANGE~9~$q] PARAMS 2 q \x03\x04 SORTBY id NOCONTENT LIMIT 0 99 DIALECT 2",
  `FT.SEARCH _ *${KNN} SORTBY id RETURN 1 d LIMIT 0 99`,
  "FT.AGGREGATE _ * GROUPBY 2 @paid @n REDUCE COUNT 0 AS c SORTBY 4 @paid ASC @n ASC MAX 99",
  "FT.AGGREGATE _ * FILTER strlen(@body)>0 GROUPBY 1 @city REDUCE SUM 1 @n AS s SORTBY 2 @city ASC MAX 99",
  "FT.AGGREGATE _ * FILTER @paid=='true'&&contains(@body,'t') GROUPBY 1 @tags REDUCE COUNT 0 AS c SORTBY 2 @tags DESC MAX 99",
  "FT.AGGREGATE _ * LOAD 2 @city @tags APPLY strlen(@body) AS length SORTBY 2 @id DESC MAX 5",
  "FT.AGGREGATE _ * LOAD * SORTBY 4 @n ASC @id ASC MAX 99",
].flatMap((line) => ["h", "j"].map((index) => words(line.replace(" _ ", ` ${index} `))));

/** Every threshold is as low as it can be, and the vectors are compared without SIMD. */
function withLowThresholds(): SearchScenario {
  const limits = {
    blockBytes: 32,
    windowDocuments: 32,
    tailKeys: 4,
    directTextBytes: 4,
    scanKeys: 3,
    tailBytes: 64,
    allTailsBytes: 64,
    longSearchesMax: 1,
    longMergeHits: 1,
    waitingViewsMax: 0,
  };
  const sizes = { admission: { ...ADMISSION_LIMITS, sliceBytes: 8_192 } };
  const run = new SearchScenario({ limits, sizes, cluster: { shards: 3 } });
  const kernel = new PlainKernel();
  Object.assign(run.indexesOn().node.indexing, { vectorKernel: () => kernel });
  return run;
}

/** The order of a large hash's fields depends on its shard. */
function withSortedFields(item: Seen): Seen {
  if (!Array.isArray(item)) return item;
  return item.flatMap((name, at) => (at % 2 === 0 ? [showReply([name, item[at + 1]])] : [])).sort();
}

const repliesOf = (run: SearchScenario, commands: readonly Argv[]): string[] =>
  run
    .post(commands)
    .wait()
    .map((reply) => showReply(Array.isArray(reply) ? reply.map(withSortedFields) : reply));

test("replies are the same with the lowest and the usual thresholds, whether a scan or writes have made the index", () => {
  const [usual, low] = [new SearchScenario({ limits: INDEX_LIMITS }), withLowThresholds()];
  const check = (documents: readonly Document[]): void => {
    const writes = documents.flatMap(writesOf);
    usual.ask("FLUSHALL", ...CREATES, ...writes);
    low.ask("FLUSHALL", ...writes, ...CREATES);
    const expected = repliesOf(usual, COMMANDS);
    expect(expected.filter((reply) => reply.startsWith("-"))).toEqual([]);
    expect(repliesOf(low, COMMANDS)).toEqual(expected);
  };
  fc.assert(fc.property(fc.array(documentOf, { minLength: 3, maxLength: 12, size: "max" }), check), {
    numRuns: scaled(4),
  });
  expect(low.countOf("index: search waits for its turn")).toBeGreaterThan(0);
});

test("a long text changes no value of the other documents, and has the form of a short one", () => {
  const run = new SearchScenario({ limits: INDEX_LIMITS });
  const valuesOf = (index: string, query: string): unknown[] => {
    const command = `FT.AGGREGATE ${index} ${query} APPLY @city AS a APPLY @tags AS b APPLY @paid AS c APPLY @body AS d SORTBY 2 @id ASC`;
    return (run.post([words(command)]).wait()[0] as string[][])
      .slice(1)
      .map((row) => ["a", "b", "c", "d"].map((name) => row[row.indexOf(name) + 1]));
  };
  const check = (documents: readonly Document[]): void => {
    run.ask("FLUSHALL", ...CREATES, ...documents.flatMap(writesOf));
    const expected = {
      h: documents.map(({ city, tags, paid, body }) => [city.toLowerCase(), tags.join(), `${paid}`, body]),
      j: documents.map(({ city, tags, paid, body }) => [city, tags[0], `${paid}`, body]),
    };
    for (const [index, rows] of Object.entries(expected)) {
      expect(valuesOf(index, "*")).toEqual(rows);
      expect(valuesOf(index, "@id:[0~0]")).toEqual(rows.slice(0, 1));
    }
  };
  fc.assert(fc.property(fc.array(documentOf, { minLength: 4, maxLength: 8, size: "max" }), check), {
    numRuns: scaled(10),
  });
});

test("LOAD of a path keeps the type and the digits of a JSON value", () => {
  const run = new SearchScenario();
  const values = ['"175928847299117060"', "175928847299117063", '"10115"', '"01067"', "20", "3", "1e21"];
  run.ask(CREATES[1]!, ...values.map((value, id) => `JSON.SET j:${id} $ {"id":${id},"v":${value}}`));
  const sorted = run.post([words("FT.AGGREGATE j * LOAD 3 $.v AS v SORTBY 2 @v ASC")]).wait()[0] as string[][];
  expect(sorted.slice(1).map(([, value]) => value)).toEqual([
    "3",
    "20",
    "1e+21",
    "01067",
    "10115",
    "175928847299117060",
    "175928847299117063",
  ]);
});

test("a pattern fails only while a document has a word that it cannot be compared with", () => {
  const run = new SearchScenario({ limits: INDEX_LIMITS });
  const search = "FT.SEARCH h w'?ello' NOCONTENT DIALECT 2";
  expect(run.ask(CREATES[0]!, "HSET h:0 body hello", `HSET h:1 body ${"x".repeat(40_000)}`, search)).toMatch(
    /^-ERR a document has a word of more than/,
  );
  expect(run.ask("DEL h:1", search)).toBe("[1 h:0]");
});

test("a JSON vector may be a string", () => {
  const run = new SearchScenario();
  const vectors = ["[3, 4]", " [ 3,6 ] ", "[3]", "[3,4,5]", "3,4", "[3,x]", "[3,]"];
  run.ask(CREATES[1]!, ...vectors.map((e, id) => ["JSON.SET", `j:${id}`, "$", JSON.stringify({ e })]));
  expect(run.ask(words(`FT.SEARCH j *${KNN} RETURN 1 d`))).toBe("[2 j:0 [d 0] j:1 [d 4]]");
  expect(run.indexesOn().statuses[0]).toMatchObject({ failures: 5 });
});
