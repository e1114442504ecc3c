import fc from "fast-check";
import { expect, test } from "vitest";
import { LEVEL_3, latin1Bytes, PAGING } from "../../../../base/index.ts";
import { scaled } from "../../../../base/testing/scale.ts";
import { canonicalJson } from "../../../../json/index.ts";
import { KEYS } from "../../testing/random-commands.ts";
import { json } from "../../testing/random-json.ts";
import { Rows } from "../../testing/rows.ts";
import { onWire, shownInOrder } from "../../testing/wire.ts";
import type { Reply } from "../../types.ts";

/**
 * Each line has a document, a command without its key, the reply, and the new document if it differs. `-` is a missing
 * key, and `!` precedes a part of an error.
 */
const CASES = String.raw`
- | set $ {"b":1.0,"2":1,"1":18446744073709551615} | OK | {"b":1.0,"2":1,"1":18446744073709551615}
- | set . 1 NX | OK | 1
- | set $ 1 XX | (nil)
- | set $.a 1 | !created at the root
- | set $ {"a":} | !ERR
- | set $[ 1 | !ERR
1 | set $ 2 nx | (nil)
1 | set $ 2 nx xx | !syntax error
1 | set $ [1.5] fpha fp16 | !FPHA
1 | set $.x.y 2 | (nil)
{} | set $["\""] 2 | OK | {"\"":2}
{"b":1} | set a 2 nx | OK | {"b":1,"a":2}
{"b":1} | set a 2 xx | (nil)
{"b":1} | set b 2 nx | (nil)
{"b":1} | set $..a 2 | !wrong static path
[1] | set $[1] 2 | !index out of bounds
{"a":{"a":1},"b":{"a":2}} | set $..a 3 | OK | {"a":3,"b":{"a":3}}
- | mset $ {} k $.a [1] k $.a[0] 2 | OK | {"a":[2]}
1 | mset $ 2 {k}b $.a 1 | !created at the root
1 | mset $ 2 k $.a.b 1 | !cannot be created
1 | mset $ 2 k $ | !wrong number
- | merge $ {"a":null} | OK | {"a":null}
- | merge $.a 1 | !created at the root
{"a":1,"b":{"c":1}} | merge $ {"a":null,"b":{"d":2}} | OK | {"b":{"c":1,"d":2}}
{"a":1} | merge $.a null | OK | {"a":null}
{"a":1} | merge $.b 8 | OK | {"a":1,"b":8}
{"a":{"a":{}}} | merge $..a {"x":1} | OK | {"a":{"a":{},"x":1}}
- | get $ | (nil)
{"a":1,"b":{"a":2}} | get $..a | "[1,2]"
{"a":1,"b":{"a":2}} | get NOESCAPE ..a | "1"
{"a":1,"b":{"a":2}} | get ..a $.x | "{"..a":[1,2],"$.x":[]}"
{"a":1,"b":2} | get a .b a | "{"a":1,".b":2}"
{"a":1} | get a .x | !Path '.x' does not exist
{"a":1} | get indent - newline ~ $ space _ | "[~-{~--"a":_1~-}~]"
{"a":1} | get indent | !wrong number
{"a":1} | mget {k}b k $.a | ["[1]" (nil) "[1]"]
{"a":1} | mget .x | [(nil)]
[{"id":1},{"id":2}] | del $[?(@.id%2!=0)] | !operator '%'
[{"id":1},{"id":2}] | set $[?(@.id-1!=0)] 0 | !operator '-'
[{"t":["x"]},{"t":["x","y"]}] | mget $[?(@.t[*]=="x")] | !several values
{"utc":0} | set $.utc+1 1 | OK | {"utc":0,"utc+1":1}
- | del | 0
1 | forget | 1 | -
{} | del .x | 0
{"a":1} | del $.a | 1 | -
[0,1,2,3,4] | del $[4,0,3,0,1] | 4 | [2]
{"a":{"a":1},"b":{"a":2}} | del $..a | 2 | {"b":{}}
[[1],{},0,2.5,"s",true] | clear $..* | 2 | [[],{},0,0,"s",true]
- | clear | !key that doesn't exist
[1,1.0,"s"] | numincrby $[*] 2 | "[3,3.0,null]" | [3,3.0,"s"]
[1,2,"s"] | nummultby [*] 2.0 | "4.0" | [2.0,4.0,"s"]
[1] | numincrby $[0,0] 1 | "[2,2]" | [2]
9223372036854775806 | numincrby . 1 | "9223372036854775807" | 9223372036854775807
[1,9223372036854775807] | numincrby $[*] 1 | !overflow
-9223372036854775808 | nummultby $ -1 | !overflow
2.5 | nummultby $ 1e308 | !not a number
1 | numincrby $ "1" | !bad input number
"s" | numincrby . 1 | !not a number
[true,false,1] | toggle $[*] | [0 1 (nil)] | [false,true,1]
true | toggle . | "false" | false
1 | toggle . | !not a bool
"\n" | strappend "\u0041\"" | 3 | "\nA\""
"a" | strappend $ 1 | !expected a JSON string
["\n",1] | strlen $[*] | [1 (nil)]
1 | strlen | !expected string but found integer
- | strlen | (nil)
- | strlen $ | !key that doesn't exist
[[[]],1] | arrappend $..* 1 2 | [3 (nil) 2] | [[[1,2],1,2],1]
[] | arrappend $ 1 x | !ERR
[[[]]] | arrinsert $..* 0 1 | [2 1] | [[1,[1]]]
[1,2] | arrinsert . -1 8 9 | 4 | [1,8,9,2]
[[1],[]] | arrinsert $[*] 1 0 | !index out of bounds
[1] | arrinsert $ x 0 | !not an integer
[1,2] | arrpop | "2" | [1]
[1,2] | arrpop . -9 | "1" | [2]
[] | arrpop | (nil)
[[0,[1,2]]] | arrpop $..* 9 | ["[1,2]" (nil) "2" (nil) (nil)] | [[0]]
[0,1,2,3] | arrtrim . 1 -2 | 2 | [1,2]
[0,1,2,3] | arrtrim . 9 11 | 0 | []
[[[1,2],[3,4]]] | arrtrim ..* 0 0 | 1 | [[[1]]]
[3.0,3] | arrindex . 3 | 1
[0,{"a":1,"b":2}] | arrindex $ {"b":2,"a":1} | [1]
[0,1,0] | arrindex . 0 1 -1 | -1
[0,1,0] | arrindex . 0 -2 0 | 2
- | arrindex . 0 | !key that doesn't exist
[[1,2],{}] | arrlen $[*] | [2 (nil)]
[] | arrlen .x | !does not exist
[] | arrlen . . | !wrong number
{"b":1,"a\"":2} | objkeys | ["b" "a""]
{"b":1} | objlen $ | [1]
{"b":1} | objlen .x | (nil)
[1,1.0,null] | type $[*] | ["integer" "number" "null"]
1 | type .x | (nil)
{"a":[1,2.5,true,false,null,"s"]} | resp | [{ "a" [[ 1 "2.5" true false (nil) "s"]]
`;

function rowsWith(document: string): Rows {
  const rows = new Rows();
  if (document !== "-") expect(rows.ask(`json.set k $ ${document}`)).toBe("OK");
  return rows;
}

test.each(CASES.trim().split("\n"))("%s", (line) => {
  const [before = "", command = "", reply = "", after = before] = line.split(" | ");
  const rows = rowsWith(before);
  rows.ask("pexpire k 500");
  const got = rows.ask(command.replace(/^\w+/, "json.$& k"));
  if (reply.startsWith("!")) expect(got).toContain(reply.slice(1));
  else expect(got).toBe(reply);
  expect(rows.ask("json.get k")).toBe(after === "-" ? "(nil)" : `"${after}"`);
  if (before !== "-" && after !== "-") expect(rows.ask("pttl k")).toBe("500");
});

test.each([
  ["json.type k", "*[$array]"],
  ["json.type k $[0]", "*[*[$integer]]"],
  ["json.type none", "*[_]"],
  ["json.numincrby k $[*] 1", "*[:2 ,2.5 _]"],
  ["json.nummultby k [0] 3", "*[:3]"],
  ["json.debug memory k $[*]", "*[:1 :3 :4]"],
  ["json.debug memory none", ":0"],
])("%s in RESP3", (line, expected) => {
  const [name = "", ...args] = line.split(" ");
  expect(shownInOrder([], onWire(rowsWith("[1,1.5,null]").run(name, ...args) as Reply))).toBe(expected);
});

test("keys of other types are refused, except by JSON.MGET", () => {
  const rows = new Rows();
  for (const key of KEYS) rows.ask(`set ${key} 1`);
  for (const command of fc.sample(json, 200))
    expect(rows.ask(command.join(" "))).toMatch(command[0] === "json.mget" ? /^\[(\(nil\) ?)+\]$/ : /WRONGTYPE/);
});

test.each([
  "set k $.a[0]",
  "mset k $.a[0]",
  "set k $.o.x",
  "merge k $.o.x",
  "merge k $.a[0]",
  "arrappend k $.a",
  "arrinsert k $.a 0",
])("json.%s may reach the depth 128, but not exceed it", (command) => {
  const rows = rowsWith('{"a":[1],"o":{}}');
  const ask = (depth: number): string => rows.ask(`json.${command} ${"[".repeat(depth)}${"]".repeat(depth)}`);
  expect(ask(127)).toContain("128 levels");
  expect(ask(126)).not.toContain("error");
  expect(rows.ask("json.get k indent - $ .")).not.toContain("error");
});

test("a document or reply that many matches would make huge is refused", () => {
  const rows = rowsWith(JSON.stringify(Array.from({ length: 10_000 }, () => [""])));
  const before = rows.ask("json.get k");
  const long = `"${"x".repeat(1_000_000)}"`;
  for (const command of ["set k $[*]", "mset k $[*]", "merge k $[*]", "arrappend k $[*]", "strappend k $[*][0]"])
    expect(rows.ask(`json.${command} ${long}`), command).toContain("at most 67108864");
  expect(rows.ask("json.get k")).toBe(before);
  expect(rows.ask(`json.get k indent ${long}`)).toContain("the reply would be");
  rows.ask(`json.set k $ [${long}]`);
  const repeated = `$[${"0,".repeat(20)}0]`;
  for (const command of [`get k ${repeated}`, `resp k ${repeated}`, `mget ${"k ".repeat(20)}.`])
    expect(rows.ask(`json.${command}`), command).toContain("the reply exceeds");
});

test("documents stay canonical, behave the same in pages, and are not changed by a command that fails", () => {
  const [rows, paged] = [new Rows(), new Rows()];
  paged.pages.paging = { ...PAGING, rowBytesMax: 16, editedRowBytesMax: 8, stringPageBytes: 8 };
  const documents = (): string[] => KEYS.map((key) => paged.ask(`json.get ${key}`));
  for (const command of fc.sample(json, scaled(1_000))) {
    const [line, before] = [command.join(" "), documents()];
    const reply = paged.ask(line);
    expect(reply, line).toBe(rows.ask(line));
    if (reply.startsWith("(error)")) expect(documents(), line).toEqual(before);
    for (const shown of documents().filter((one) => one !== "(nil)" && !before.includes(one))) {
      const text = latin1Bytes(shown.slice(1, -1));
      expect(
        canonicalJson(text, () => {}),
        line,
      ).toEqual(text);
    }
  }
});

test("scripts of format level 3 do not know the commands", () => {
  const rows = new Rows();
  const line = "eval return(redis.call('json.set',KEYS[1],'$',1)) 1 k";
  expect(rows.ask(line)).toBe("OK");
  rows.level = LEVEL_3;
  expect(rows.ask(line)).toMatch(/unknown/i);
});

test("a write with too many matches is refused", () => {
  const rows = new Rows();
  rows.ask(`json.set k $ [${"1,".repeat(250_000)}1]`);
  for (const command of ["numincrby k $[*] 1", "set k $[*] 2", "merge k $[*] 2", "del k $[*]", "clear k $[*]"])
    expect(rows.ask(`json.${command}`), command).toContain("at most 250000 values");
  expect(rows.ask("json.del k $[1:]")).toBe("250000");
  expect(rows.ask("json.get k")).toBe('"[1]"');
});
