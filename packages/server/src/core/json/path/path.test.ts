import { type JSONValue, query } from "json-p3";
import { describe, expect, test } from "vitest";
import { latin1Bytes, NEWEST_RULES, SeededRandom, utf8, utf8Bytes } from "../../base/index.ts";
import { scaled } from "../../base/testing/scale.ts";
import { NESTING_MAX } from "../cursor.ts";
import { type Charge, canonicalJson, JsonError, type JsonPath, parsePath, select } from "../index.ts";
import { PATH_BYTES_MAX, PATH_PATTERNS_MAX } from "./parse.ts";
import { MATCHES_MAX } from "./select.ts";

const free: Charge = () => undefined;
const parsed = (path: string): JsonPath => parsePath(utf8Bytes(path), free, NEWEST_RULES);

function selected(json: string, path: string, charge = free, wanted?: number): string {
  const text = canonicalJson(utf8Bytes(json), free);
  const matches = select(parsed(path), text, charge, wanted);
  return matches.map(({ start, end }) => utf8(text.subarray(start, end))).join();
}

function budgetOf(workMax: number): Charge {
  let left = workMax;
  return (work) => {
    left -= work;
    if (left < 0) throw new RangeError("too much work");
  };
}

const SHOP = String.raw`{"items": [
  {"id": 1, "name": "Alloy 7", "like": "(?i)^al", "price": 5, "tags": ["x", "y"]},
  {"id": 2, "name": "carbon", "like": "^x", "price": 5.0, "tags": ["x"]},
  {"id": 3, "name": 7, "like": "7", "price": 9007199254740993, "sold": null}],
  "id": 0, "like": "bon$", "$ref": 4, "a-b:é": 5, "it's \"\n": 6, "7": 8}`;

describe("what the comparison with json-p3 does not cover", () => {
  test.each([
    ["id", "0"],
    [".items[0].id", "1"],
    [`['items'][-1]["id"]`, "3"],
    ["items.[1].id", "2"],
    ["$.['id']", "0"],
    ["..id", "0,1,2,3"],
    ["$ref", "4"],
    ["$.a-b:é", "5"],
    ["$.7", "8"],
    [String.raw`$['it\'s "\n', "it's \"\u000a"]`, "6,6"],
    ["$.items[-99999999999999999999:99999999999999999999].id", "1,2,3"],
    ["$.items[?(@.price==5)].id", "1,2"],
    ["$.items[?(@.price > 9007199254740992.0)].id", "3"],
    ["$.items[?(@.price == 9007199254740992)].id", ""],
    ["$.items[?(@.tags[?(@ == $.items[0].tags[1])])].id", "1"],
    ["$.items[?(@.sold == @.missing)].id", ""],
    ["$.items[?(@.tags[1:] == 'y')].id", "1"],
    ['$..[?(@.name =~ "(?i)aL")].id', "1"],
    [String.raw`$.items[?(@.name=~"\b\d" && @.name =~ '\\d')].id`, "1"],
    ["$.items[?(@.name =~ @.like)].id", "1"],
    ["$.items[?(@.name =~ $.like)].id", "2"],
    ["$.items[?(@.name =~ $.id)].id", ""],
  ])("%s selects %s", (path, expected) => expect(selected(SHOP, path)).toBe(expected));

  test("strings are ordered by code point, not by their escapes or by UTF-16", () => {
    expect(selected('["\\n", "A", "😀"]', "$[?(@ < ' ' || @ > '\uffff')]")).toBe('"\\n","😀"');
  });
});

test("a path and its matches tell a write where to edit", () => {
  expect(parsed(".")).toMatchObject({ isLegacy: true, isRoot: true, parent: undefined });
  expect(parsed("$.a[0]")).toMatchObject({
    isLegacy: false,
    isStatic: true,
    lastKey: undefined,
    parent: parsed("$.a"),
  });
  expect(parsed(`$.*['"']`)).toMatchObject({ isStatic: false, lastKey: utf8Bytes('"\\""'), parent: parsed("$.*") });
  expect(parsed("$..a")).toMatchObject({ isStatic: false, lastKey: undefined, parent: undefined });
  expect(select(parsed("$..*"), utf8Bytes('{"a":[10]}'), free)).toEqual([
    { memberStart: 1, start: 5, end: 9, depth: 1 },
    { memberStart: 6, start: 6, end: 8, depth: 2 },
  ]);
});

test.each([
  ["", "offset 0: expected a name"],
  ["$...a", "offset 3: expected a name"],
  ["$.a b", "offset 3: expected '.'"],
  ["$.\xff", "offset 2: the name is not valid UTF-8"],
  ["$[a]", "offset 2: expected a quoted name"],
  ["$[1", "offset 3: expected ']'"],
  ["$['a]", "offset 2: the string has no closing quote"],
  ["$['\\q']", "offset 2: the string has"],
  ["$[::0]", "offset 4: the step"],
  ["$[?(@.a = 1)]", "offset 8: expected ')'"],
  ["$[?(@.a == b)]", "offset 11: expected '@'"],
  ["$[?(@ =~ 1)]", "offset 9: a regular expression must be"],
  ["$[?(1)]", "offset 5: a constant"],
  ["$[?(@ =~ 'a(')]", "regular expression at offset 2"],
  [`$[?${"(".repeat(9_999)}`, "more than 32 levels"],
  ["$[?".repeat(9_999), "more than 32 levels"],
  [`$[?${"@=~''||".repeat(PATH_PATTERNS_MAX + 1)}@]`, "more than 64 regular expressions"],
  ["a".repeat(PATH_BYTES_MAX + 1), "the limit is 65536"],
])("invalid path %# is refused", (path, message) => {
  expect(() => parsePath(latin1Bytes(path), free, NEWEST_RULES)).toThrow(message);
});

describe("bounds", () => {
  const DEEP = `${"[".repeat(128)}1${"]".repeat(128)}`;

  test("the deepest filters work on the deepest document", () => {
    const path = `${`$${"[0]".repeat(127)}[?`.repeat(NESTING_MAX)}@${"]".repeat(NESTING_MAX)}`;
    expect(selected(DEEP, path)).toBe("1");
  });

  test.each([`$${"..*".repeat(20)}.a`, `$${"[0,0]".repeat(60)}.a`, `$${"..[?@".repeat(20)}.a${"]".repeat(20)}`])(
    "exponential path %# ends at the work limit although it matches nothing",
    (path) => expect(() => selected(DEEP, path, budgetOf(1e6))).toThrow("too much work"),
  );

  test("too many matches are refused", () => {
    const union = `[${"0,".repeat(100)}0]`;
    expect(() => selected("[[[1]]]", `$${union.repeat(3)}`)).toThrow(`more than ${MATCHES_MAX} values`);
  });

  test("a path is charged for the text before its match, and not for the rest", () => {
    const json = `{"in":{"a":1,"long":"${"x".repeat(100_000)}","z":2}}`;
    expect(selected(json, "$.in.a", budgetOf(1_000))).toBe("1");
    expect(() => selected(json, "$.in.z", budgetOf(100_000))).toThrow("too much work");
  });
});

/** Draws documents, and paths that mean the same in RFC 9535. */
class Examples {
  readonly random = new SeededRandom(52);

  pick<Item>(...items: Item[]): Item {
    return items[this.random.below(items.length)]!;
  }

  some<Item>(min: number, max: number, draw: () => Item): Item[] {
    return Array.from({ length: this.random.between({ min, max }) }, draw);
  }

  name = (): string => this.pick("a", "a", "b", "ab", "é", 'a"', "\\", "");
  scalar = (): JSONValue => this.pick<JSONValue>(null, true, false, 0, 1, 1, -2, 1.5, 10, "", "a", "b", '"]', "\n");
  index = (): string => String(this.random.below(9) - 4);

  value(depth: number): JSONValue {
    if (this.random.below(3) >= depth) return this.scalar();
    const values = this.some(0, 5, () => this.value(depth - 1));
    return this.pick<JSONValue>(values, Object.fromEntries(values.map((value) => [this.name(), value])));
  }

  steps(min: number, max: number, depth: number): string {
    const bracket = (): string => `[${this.some(1, 2, () => this.selector(depth)).join(this.pick(",", " , "))}]`;
    const dotted = (): string => this.pick(".", "..") + this.pick("a", "b", "é", "*");
    return this.some(min, max, () => this.pick(dotted, bracket, () => `..${bracket()}`)()).join("");
  }

  selector(depth: number): string {
    if (depth > 0 && this.random.below(3) === 0) return `?${this.condition(depth)}`;
    const slice = `${this.pick("", this.index())}:${this.pick("", this.index())}${this.pick("", ":", ":2", ":3")}`;
    return this.pick("*", JSON.stringify(this.name()), this.index(), slice);
  }

  condition(depth: number): string {
    // One side always has a value, because two missing values are equal only in the RFC.
    const sides = [this.pick("@", "@", "@.a", "@[-1]", "$.a", "$[0]"), this.pick("@", JSON.stringify(this.scalar()))];
    const comparison = this.pick(sides, sides.toReversed()).join(this.pick("==", " != ", "<", " <= ", ">", ">="));
    if (depth === 0) return comparison;
    return this.pick(
      () => comparison,
      () => `$${this.steps(1, 2, depth - 1)}`,
      // Within a path from `@`, json-p3 wrongly takes that value for `$`.
      () => this.pick("@", "!@") + this.steps(1, 2, depth - 1).replaceAll("$", "@"),
      () => `${this.pick("", "!")}(${this.condition(depth - 1)})`,
      () => this.condition(depth - 1) + this.pick(" && ", "||") + this.condition(depth - 1),
    )();
  }
}

test("random paths select what an implementation of RFC 9535 selects, in the same order", () => {
  const examples = new Examples();
  const rounds = scaled(3_000);
  let withMatches = 0;
  for (let round = 0; round < rounds; round += 1) {
    const [document, path] = [examples.value(4), `$${examples.steps(1, 3, 2)}`];
    const json = JSON.stringify(document);
    const expected = query(path, document).nodes.map(({ value }) => JSON.stringify(value));
    expect(selected(json, path), `${path} in ${json}`).toBe(expected.join());
    expect(selected(json, path.slice(1), free, 1), `${path} in ${json}`).toBe(expected[0] ?? "");
    if (expected.length > 0) withMatches += 1;
  }
  expect(withMatches).toBeGreaterThan(rounds / 3);
});

test("a damaged path works or is refused with an offset", () => {
  const examples = new Examples();
  const { random } = examples;
  const text = canonicalJson(utf8Bytes(SHOP), free);
  for (let round = 0; round < scaled(5_000); round += 1) {
    const bytes = [...utf8Bytes(`$${examples.steps(1, 2, 2).replace("==", "=~")}`)];
    const inserted = examples.some(0, 2, () => examples.pick(random.below(256), ...utf8Bytes("$@.[]()'\"\\?:-!")));
    bytes.splice(random.below(bytes.length + 1), examples.pick(0, 1, 2, 99), ...inserted);
    try {
      select(parsePath(Uint8Array.from(bytes), free, NEWEST_RULES), text, free);
    } catch (error) {
      expect(error, bytes.join()).toBeInstanceOf(JsonError);
      expect(Number(/at offset (\d+)/.exec(String(error))?.[1])).toBeLessThanOrEqual(bytes.length);
    }
  }
});

describe("syntax that is not supported", () => {
  const ITEMS = '[{"id":1,"line":1,"s":"a","unit-price":2,"t":["x","y"]},{"id":2,"line-2":3,"a/b":4,"s+1":5}]';

  test.each([
    ["$[?(@.id%2!=0)]", "offset 8: the operator '%'"],
    ["$[?(@.id%n!=0)]", "offset 8: the operator '%'"],
    ["$[?(@.unit-price-1!=0)]", "offset 16: the operator '-'"],
    ["$[?(@.s+@.s!='aa')]", "offset 7: the operator '+'"],
    ["$[?(@.t?.a!=1)]", "offset 7: the operator '?'"],
    ["$[?(@.t.length!=0)]", "offset 8: the length"],
    ["$..[?(!@.s.length)]", "offset 11: the length"],
    ["$[0].t[?(@.length%2!=0)]", "offset 11: the length"],
    ["$[?(@.id!=$.length-1)]", "offset 12: the length"],
    ["$[?(@.t.0!='x')]", "offset 8: an index needs"],
    ["$[0].id+1", "offset 7: the operator '+'"],
    ["..id>=1", "offset 4: the operator '>'"],
    ["$[0].t~", "offset 6: the operator '~'"],
    ['$[?(@.t[*]=="x")]', "offset 4: this operand matches several"],
    ["$[?(@.t.*=~'x')]", "offset 4: this operand matches several"],
    ["$[?(@.s=~$..t[:])]", "offset 9: this operand matches several"],
  ])("%s is refused", (path, message) => expect(() => selected(ITEMS, path)).toThrow(message));

  test.each([
    ["$[?(@.unit-price==2)].id", "1"],
    ["$[?(@.line-2==3 && @.a/b==4 && @.s+1==5)].id", "2"],
    ["$[?(@.s-1 || @.id-type || @.id/2xl || @.utf-8 || @.id++ || @['id%2'])]", ""],
    ["$[0].id-1", ""],
    ["$[?(@.length || @..length || @.t['length'] || @.t.length-cm || @.t.404 || @.s.0)]", ""],
    ["$..[?(@.length>0)]", ""],
    ["$[0].s+", ""],
  ])("%s has only names", (path, expected) => expect(selected(ITEMS, path)).toBe(expected));

  test("length is a name if the document has that member under the same name", () => {
    expect(selected('[{"box":[]},{"box":{"length":2}}]', "$[?(@.box.length>1)].box.length")).toBe("2");
    expect(() => selected('[{"box":[],"length":2}]', "$[?(@.box.length!=0)]")).toThrow("the length");
  });

  const inRfc = (json: string, path: string): string =>
    query(path, JSON.parse(json) as JSONValue)
      .nodes.map(({ value }) => JSON.stringify(value))
      .join();

  test("an expression is refused, unless the document has it as a name, which json-p3 then finds in quotes", () => {
    const examples = new Examples();
    const operation = (): string =>
      examples.pick("+", "-", "*", "/", "%", "^", "**", "//", "&", "|", "<<", "??", " - ", " in ") +
      examples.pick("2", "-1", "1.5", ".5", "1e-3", "@", "@.a", "@['a']", "$[0].a", "(1)", "'x'", "length(@)");
    let names = 0;
    for (let round = 0; round < scaled(2_000); round += 1) {
      const left = examples.pick("a", "é", "b-c", "d/1");
      const expression = left + examples.some(1, 2, operation).join("");
      const form = examples.pick("$[?(@#!=0)]", "$[?1==@#]", "$..[?(!@#)]", "$[?($[1]#>0)]");
      const path = form.replace("#", () => `.${expression}`).slice(examples.pick(0, 1));
      const item = { [left]: examples.pick(1, 2.5) };
      expect(() => selected(JSON.stringify([item, item]), path), path).toThrow(JsonError);
      if (/[ .*&|<(['"]/.test(expression)) continue;
      const json = JSON.stringify([item, { [expression]: examples.pick(0, 1) }]);
      expect(selected(json, path), path).toBe(
        inRfc(
          json,
          form.replace("#", () => `['${expression}']`),
        ),
      );
      names += 1;
    }
    expect(names).toBeGreaterThan(100);
  });

  test("a comparison is refused if json-p3 finds several values for an operand, and otherwise uses the only one", () => {
    const examples = new Examples();
    let refusals = 0;
    for (let round = 0; round < scaled(2_000); round += 1) {
      const [item, steps] = [examples.value(3), examples.steps(1, 2, 0)];
      const comparison = examples.pick("==", "!=", "<", ">=") + JSON.stringify(examples.scalar());
      const json = JSON.stringify([item]);
      const path = `${examples.pick("$", "")}[?@${steps}${comparison}]`;
      if (query(`$${steps}`, item).nodes.length > 1) {
        expect(() => selected(json, path), `${path} in ${json}`).toThrow("several values");
        refusals += 1;
      } else expect(selected(json, path), `${path} in ${json}`).toBe(inRfc(json, `$[?value(@${steps})${comparison}]`));
    }
    expect(refusals).toBeGreaterThan(100);
  });
});
