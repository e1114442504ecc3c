import { expect, test } from "vitest";
import { latin1, latin1Bytes, SeededRandom, utf8Bytes } from "../base/index.ts";
import { scaled } from "../base/testing/scale.ts";
import { compileSearch, type IndexDefinition, parseDefinition, parseSearchOptions } from "./index.ts";
import { numberIn, parseNumber } from "./numbers.ts";
import { argsOf, compile, errorOf, finds, hash, json, schemaOf, stemmers, vectorType } from "./testing/helpers.ts";

class Random extends SeededRandom {
  pick<Item>(items: readonly Item[]): Item {
    return items[this.below(items.length)]!;
  }

  some<Item>(max: number, draw: () => Item): Item[] {
    return Array.from({ length: this.below(max + 1) }, draw);
  }

  /** Replaces, inserts or deletes a few tokens. */
  mutated(tokens: readonly string[], others: readonly string[]): string[] {
    const result = [...tokens];
    for (let left = this.below(4); left > 0; left -= 1)
      result.splice(this.below(result.length + 1), this.below(3), ...this.some(2, () => this.pick(others)));
    return result;
  }
}

const HASHES = schemaOf("SCHEMA t TAG CASESENSITIVE INDEXEMPTY INDEXMISSING n NUMERIC");
const DOCUMENTS = schemaOf("ON JSON SCHEMA $.t AS t TAG $.n AS n NUMERIC");
const ODD_WORDS = ["", "-1", "0", "3", "99999999999999999999", "1e400", "\xff", "\r\n", "\xc8\xba", "$", "$..[", "AS"];

/** Runs the parser on many inputs. It must accept some and refuse some, and throw nothing but one-line errors. */
function fuzz(rounds: number, parse: () => unknown): void {
  const errors = Array.from({ length: scaled(rounds) }, () => errorOf(parse));
  expect(errors.filter((error) => error !== undefined && (/[\r\n]/.test(error) || error.length > 400))).toEqual([]);
  const acceptedShare = errors.filter((error) => error === undefined).length / errors.length;
  expect(acceptedShare).toBeGreaterThan(0.1);
  expect(acceptedShare).toBeLessThan(0.9);
}

test("a mutated definition is refused, or its canonical arguments give the same definition", () => {
  const random = new Random(1);
  const valid = [
    "ON JSON PREFIX 2 a b SCORE 0.25 NOHL SCHEMA $.a AS a TAG SEPARATOR ; SORTABLE INDEXEMPTY $.b[*] NUMERIC NOINDEX",
    "LANGUAGE Dutch LANGUAGE_FIELD l STOPWORDS 2 X y SCHEMA a TAG SORTABLE UNF CASESENSITIVE n NUMERIC INDEXMISSING b TAG",
    "SCHEMA a TEXT WEIGHT 2.5 NOSTEM g GEO v VECTOR HNSW 10 TYPE INT8 DIM 3 DISTANCE_METRIC IP M 8 EPSILON 0.5 INDEXMISSING",
  ].map((line) => line.split(" "));
  const words = [...valid.flat(), ...ODD_WORDS];
  const definitions: IndexDefinition[] = [];
  fuzz(1_500, () =>
    definitions.push(parseDefinition(["i", ...random.mutated(random.pick(valid), words)].map(latin1Bytes))),
  );
  for (const definition of definitions) expect(parseDefinition(definition.args)).toEqual(definition);
});

test("mutated options are compiled or refused", () => {
  const random = new Random(2);
  const valid =
    "RETURN 4 t $..n AS x SORTBY n DESC LIMIT 1 2 PARAMS 2 p 1 FILTER n (1 inf INKEYS 1 k TIMEOUT 5 DIALECT 2".split(
      " ",
    );
  const words = [...valid, ...ODD_WORDS, "NOCONTENT", "SLOP", "LANGUAGE", "INFIELDS"];
  fuzz(1_500, () => {
    const options = parseSearchOptions(["idx", "*", ...random.mutated(valid, words)].map(latin1Bytes));
    compileSearch(options, HASHES, stemmers).project(hash({ t: "a", n: "1" }), []);
    compileSearch(options, DOCUMENTS, stemmers).project(json('{"t":"a","n":[1]}'), []);
  });
});

test("a mutated query is compiled or refused", () => {
  const random = new Random(3);
  const valid = [
    String.raw`(@t:{a\ b|"c"*|*d} | -@n:[(1 +inf]) and -(@t:{w'a?*\''} @u:{x})`,
    "ismissing(@t) | @n!=$p (@n:[-$p] @t:{$p*|w'$p'|''}) (*)",
  ];
  const tokens = [...Array.from(`@:{}[]()|-~*?$%"'\\ ,=<>.e1an`), "=>", "@t:{", "@n:[", ...ODD_WORDS];
  fuzz(3_000, () => {
    const text = latin1Bytes(random.mutated(Array.from(random.pick(valid)), tokens).join(""));
    finds(HASHES, compile(HASHES, text, `PARAMS 2 p 1 DIALECT ${1 + random.below(2)}`).query, hash({ t: "a", n: "1" }));
  });
});

test("a mutated query for text, places and vectors is compiled or refused", () => {
  const random = new Random(7);
  const schema = schemaOf(`SCHEMA a TEXT INDEXEMPTY b TEXT NOSTEM g GEO v ${vectorType("INT8", 1)}`);
  const valid = [
    String.raw`@a|b:(runs | %%fuzy%% | *in*) ~"a phrase" -w'x?*' it\'s`,
    "(cats dogs)=>{$weight:2;$slop:$p;$inorder:true} @a:'' $p* @g:[1 2 $p km]",
    "(@v:[VECTOR_RANGE 1 $p]=>{$yield_distance_as:r} x)=>[KNN $p @v $p EF_RUNTIME 3 AS d]",
  ];
  const tokens = [...Array.from(`@:{}[]()|-~*?$%"'\\ ;=.1aw`), "=>", "=>{", "=>[", "@a:", "\xe4\xb8\xad", ...ODD_WORDS];
  const options = ["DIALECT 1", "DIALECT 2", "DIALECT 2 LANGUAGE chinese", "DIALECT 2 SLOP 1 INFIELDS 1 b"];
  const document = hash({ a: "running in", b: "x", g: "1,2", v: "1" });
  fuzz(3_000, () => {
    const text = latin1Bytes(random.mutated(Array.from(random.pick(valid)), tokens).join(""));
    finds(schema, compile(schema, text, `PARAMS 2 p 1 ${random.pick(options)}`).query, document);
  });
});

test("any text is found by itself as a phrase, and by each run of it that a client escapes", () => {
  const random = new Random(8);
  const characters = Array.from("xyY1_éÉ\u0301 -\\'’\u00a0\u00ad中文か\u3099😀🇩🇪€", (one) => latin1(utf8Bytes(one)));
  for (const language of ["english", "chinese"]) {
    const schema = schemaOf(`LANGUAGE ${language} SCHEMA t TEXT`);
    for (let round = 0; round < scaled(300); round += 1) {
      const text = `${random.some(8, () => random.pick([...characters, "\xff", "\xc3", "\x80"])).join("")}x`;
      const escaped = text.replace(/[ \\'-]/g, "\\$&");
      for (const [query, value] of [
        [`"${text}"`, text],
        [escaped, escaped],
        [`${escaped}*`, `${escaped}z`],
      ] as const)
        expect(finds(schema, compile(schema, latin1Bytes(query)).query, hash({ t: latin1Bytes(value) })), query).toBe(
          true,
        );
    }
  }
});

test("a tag is found however a client writes it, and no other is", () => {
  const random = new Random(4);
  const characters = [...Array.from("aAw1_éÉ😀 \t\0\u00a0"), ...Array.from("!\"#$%&'()*+,-./:;<=>?@[\\]^`{|}~")];
  for (let round = 0; round < scaled(200); round += 1) {
    const value = random.pick(characters) + random.some(5, () => random.pick(characters)).join("");
    const escaped = value.replace(/[\s!-/:-@[-^`{-~]/g, "\\$&");
    for (const tag of [escaped, `"${value.replace(/["\\]/g, "\\$&")}"`, "$p", `w'${escaped}'`]) {
      const args = [utf8Bytes("idx"), utf8Bytes(`@t:{${tag}}`), ...argsOf("DIALECT 2 PARAMS 2 p"), utf8Bytes(value)];
      const { query } = compileSearch(parseSearchOptions(args), DOCUMENTS, stemmers);
      const found = [value, `${value} `].map((t) => finds(DOCUMENTS, query, json(JSON.stringify({ t }))));
      expect(found, tag).toEqual([true, false]);
    }
  }
});

test("a random condition, written with parentheses, means the same in both dialects", () => {
  const random = new Random(5);
  type Condition = readonly [text: string, holds: (n: number) => boolean];
  const draw = (depth: number): Condition => {
    const [kind, min, max] = [random.below(depth === 0 ? 3 : 9), random.below(4), random.below(4)];
    if (kind === 0) return [`(@n:[(${min} ${max}])`, (n) => n > min && n <= max];
    if (kind === 1) return [`(@t:{${min}|${max}})`, (n) => n === min || n === max];
    if (kind === 2) return ["(*)", () => true];
    const [[left, one], [right, other]] = [draw(depth - 1), draw(depth - 1)];
    if (kind < 5) return [`(-${left})`, (n) => !one(n)];
    return kind < 7
      ? [`(${left} ${right})`, (n) => one(n) && other(n)]
      : [`(${left}|${right})`, (n) => one(n) || other(n)];
  };
  for (let round = 0; round < scaled(200); round += 1) {
    const [text, holds] = draw(4);
    const { query } = compile(HASHES, text, `DIALECT ${1 + (round % 2)}`);
    const numbers = [0, 1, 2, 3];
    expect(
      numbers.filter((n) => finds(HASHES, query, hash({ t: `${n}`, n: `${n}` }))),
      text,
    ).toEqual(numbers.filter(holds));
  }
});

test("the fast path for numbers agrees with the general one", () => {
  const random = new Random(6);
  const digits = (): string =>
    random.some(random.pick([3, 10, 25]), () => random.pick([0, 0, 9, random.below(10)])).join("");
  const texts = Array.from(
    { length: scaled(5_000) },
    () => random.pick(["", "-"]) + digits() + random.pick(["", "."]) + digits(),
  );
  const wrong = texts.filter(
    (text) => !Object.is(numberIn(latin1Bytes(`-${text}1`), 1, text.length + 1), parseNumber(text)),
  );
  expect(wrong).toEqual([]);
});
