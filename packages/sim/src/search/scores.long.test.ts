/** The scores of documents, and the fields of results, through a whole cluster. */

import { expect, test } from "vitest";
import { SearchScenario } from "../testing/search-scenario.ts";

const CREATE = "FT.CREATE i PREFIX 1 d: SCORE 0.5 SCORE_FIELD rank SCHEMA x TEXT";
const RANKED = "FT.SEARCH i * NOCONTENT WITHSCORES";
const scoresOf = (run: SearchScenario, query: string, ...options: string[]): Record<string, number> => {
  const [, ...items] = run
    .ask(["FT.SEARCH", "i", query, "NOCONTENT", "WITHSCORES", ...options])
    .slice(1, -1)
    .split(" ");
  return Object.fromEntries(items.flatMap((item, at) => (at % 2 === 0 ? [[item, Number(items[at + 1])]] : [])));
};

test.each([
  ["HASH", "rank", (key: string, rank: string) => `HSET ${key} x red rank ${rank}`],
  ["JSON", "$.rank", (key: string, rank: string) => `JSON.SET ${key} $ {"x":"red","rank":${rank}}`],
])("SCORE_FIELD ranks %s documents across shards, and SCORE stands in for an invalid one", (type, field, write) => {
  const run = new SearchScenario({ cluster: { nodes: 3, shards: 3 } });
  const ranks = { "d:low": "0.25", "d:high": "7", "d:text": '"9"', "d:zero": "0", "d:below": "-1", "d:one": "1" };
  run.ask(...Object.entries(ranks).map(([key, rank]) => write(key, rank)));
  const text = type === "HASH" ? "x" : "$.x AS x";
  expect(run.ask(`FT.CREATE i ON ${type} PREFIX 1 d: SCORE 0.5 SCORE_FIELD ${field} SCHEMA ${text} TEXT`)).toBe("OK");
  const expected = "[6 d:high 7 d:one 1 d:text 0.5 d:low 0.25 d:zero 0 d:below -1]";
  expect(run.ask(RANKED)).toBe(expected);
  expect(run.ask("FT.SEARCH i red NOCONTENT WITHSCORES SCORER DOCSCORE")).toBe(expected);
  expect(run.ask("FT.SEARCH i * NOCONTENT LIMIT 1 2")).toBe("[6 d:one d:text]");
  expect(new Set(Object.values(scoresOf(run, "red", "SCORER", "DISMAX")))).toEqual(new Set([1]));
  expect(run.ask("FT.INFO i")).toContain(`default_score 0.5 score_field ${field}`);
});

test.each(["BM25STD", "TFIDF", "TFIDF.DOCNORM"])("a document's score multiplies that of %s", (scorer) => {
  const run = new SearchScenario();
  run.ask(CREATE, "HSET d:a x red rank 1", "HSET d:b x red rank 4", "HSET d:c x red", "HSET d:d x red rank inf");
  const scores = scoresOf(run, "red", "SCORER", scorer);
  const one = scores["d:a"]!;
  expect(one).toBeGreaterThan(0);
  expect(Object.entries(scores)).toEqual([
    ["d:d", 3.4e38 * one],
    ["d:b", 4 * one],
    ["d:a", one],
    ["d:c", one / 2],
  ]);
});

test("scores follow their fields through merges, a restart, FT.ALTER and the expiry of a field", () => {
  const run = new SearchScenario();
  const top = (): string => run.ask(`${RANKED} LIMIT 0 3`);
  run.ask(CREATE);
  for (let at = 0; at < 100; at += 1) run.ask(`HSET d:${at} x red${at % 7 === 3 ? ` rank ${at}` : ""}`);
  expect(top()).toBe("[100 d:94 94 d:87 87 d:80 80]");
  run.flush();
  run.ask("HSET d:0 rank 90", "HDEL d:94 rank");
  run.restart();
  expect(top()).toBe("[100 d:0 90 d:87 87 d:80 80]");
  run.ask("FT.ALTER i SCHEMA ADD n NUMERIC", "FT.SEARCH i @n:[1 2]", "HPEXPIRE d:0 20 FIELDS 1 rank");
  run.runFor(20);
  expect(top()).toBe("[100 d:87 87 d:80 80 d:73 73]");
});

test("a whole hash lacks its score field, which RETURN and expressions can still name", () => {
  const run = new SearchScenario();
  run.ask(CREATE, "HSET d:0 x red rank 2");
  expect(run.ask("FT.SEARCH i *")).toBe("[1 d:0 [x red]]");
  expect(run.ask("FT.SEARCH i * RETURN 1 rank")).toBe("[1 d:0 [rank 2]]");
  expect(run.ask("FT.AGGREGATE i * ADDSCORES LOAD *")).toBe("[1 [__score 2 x red]]");
  expect(run.ask("FT.AGGREGATE i * LOAD * GROUPBY 0 REDUCE SUM 1 @rank AS sum")).toBe("[1 [sum 2]]");
});

test("RETURN gives a JSON null, and leaves out a missing member", () => {
  const run = new SearchScenario({ cluster: { nodes: 3, shards: 3 } });
  run.ask("FT.CREATE i ON JSON SCHEMA $.a AS a TAG $.n AS n NUMERIC", 'JSON.SET d $ {"a":null,"n":1}');
  expect(run.ask("FT.SEARCH i * RETURN 3 a $.missing n")).toBe("[1 d [a null n 1]]");
  expect(run.ask("FT.AGGREGATE i * LOAD 2 @a @n")).toBe("[1 [n 1]]");
});

test("a tag that is optional or has a weight scores like a word that occurs once, and other tags only filter", () => {
  const run = new SearchScenario();
  run.ask("FT.CREATE i SCHEMA x TEXT t TAG", "HSET gone t a");
  const documents = ["c", "a", "b", "a,b", "a", "c"];
  run.ask(...documents.map((tags, at) => `HSET d:${at} t ${tags} x red,${tags}`));
  run.flush();
  run.ask("DEL gone");
  for (const scorer of ["BM25STD", "TFIDF", "DISMAX"]) {
    // The letter `a` is a stop word, so only `b` and `c` are words too.
    const scores = (query: string): [string, number][] =>
      Object.entries(scoresOf(run, query, "SCORER", scorer, "DIALECT", "2"));
    expect(scores("red ~@t:{b}")).toEqual(scores("red ~b"));
    expect(scores("~@t:{b|c}")).toEqual(scores("~(b|c)"));
    expect(scores("((@t:{b})=>{$weight: 10} red) | red")).toEqual(scores("((b)=>{$weight: 10} red) | red"));
    expect(scores("(red (@t:{b*})=>{$weight: 1})=>{$slop: 0}")).toEqual(scores("red b"));
    expect(scores("red @t:{b}")).toEqual(scores("red").filter(([key]) => key === "d:2" || key === "d:3"));
  }
  expect(Object.keys(scoresOf(run, "~@t:{a|b}")).slice(0, 2)).toEqual(["d:3", "d:2"]);
  expect(scoresOf(run, "~@t:{a}", "SCORER", "TFIDF")["d:1"]).toBe(Math.log2(1 + 6 / 3));
  const many = Array.from({ length: 10_001 }, (_, at) => `t${at}`).join("|");
  expect(run.ask(`FT.SEARCH i ~@t:{${many}}`)).toContain("too many optional or weighted tags");
});
