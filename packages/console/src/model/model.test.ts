import { RespError, type RespValue } from "@sherd/client/protocol";
import fc from "fast-check";
import { expect, test } from "vitest";
import {
  escaped,
  latin1,
  latin1Bytes,
  plainText,
  prefixPattern,
  spelledOut,
  unescaped,
  utf8,
  utf8Bytes,
} from "./bytes.ts";
import { COLLECTIONS } from "./collections.ts";
import { commandsIn, complete, deletesAllKeys, redacted, replyText, withLastWord } from "./command-line.ts";
import { type Caller, type Command, type Page, type ReadPage, ReplyTooLarge, scanPages } from "./commands.ts";
import { stringPages } from "./keys.ts";
import { combined, extended, fittingPeriodMs, NO_SERIES } from "./series.ts";

const wordsIn = (text: string): string[][] => commandsIn(text).map(({ args }) => args.map(utf8));

const anyBytes = fc.oneof(
  fc.uint8Array({ maxLength: 40 }),
  fc.string({ unit: "binary" }).map(utf8Bytes),
  fc.string({ unit: fc.constantFrom(...'\\xn41"\r\n'.split("")) }).map(utf8Bytes),
);

test("any bytes return from their escaped form, their plain form and a printed reply, and none is invisible", () => {
  fc.assert(
    fc.property(anyBytes, (bytes) => {
      expect(unescaped(escaped(bytes))).toEqual(bytes);
      expect(spelledOut(escaped(bytes)).replaceAll(" ", "")).not.toMatch(/[\p{C}\p{Z}]/u);
      expect(commandsIn(replyText(bytes))[0]?.args).toEqual([bytes]);
      const plain = plainText(bytes);
      if (plain !== undefined) expect(utf8Bytes(plain)).toEqual(bytes);
    }),
    { numRuns: 500 },
  );
  expect(escaped(Uint8Array.of(...utf8Bytes("größe\u202e<b>"), 0xff, 0))).toBe("größe\\xe2\\x80\\xae<b>\\xff\\x00");
  expect(['{"a":\n"\\n"}', "a\r\n", "\ufeffa"].map((text) => plainText(utf8Bytes(text)))).toEqual([
    '{"a":\n"\\n"}',
    undefined,
    undefined,
  ]);
  expect(latin1(prefixPattern(utf8Bytes("a*[b]")))).toBe("a\\*\\[b\\]*");
});

test.each([
  [String.raw` set  "a b\n" 'it\'s \n' "" `, [["set", "a b\n", String.raw`it's \n`, ""]]],
  [String.raw`echo name="John Doe" "it\'s" "\a\q"`, [["echo", "name=John Doe", "it's", "\x07q"]]],
  [
    "DEL tmp\nGET keepme",
    [
      ["DEL", "tmp"],
      ["GET", "keepme"],
    ],
  ],
  ["a\r\n \r\nb\rc\n", [["a"], ["b"], ["c"]]],
])("the input %j is split as in redis-cli", (text, commands) => expect(wordsIn(text)).toEqual(commands));

test("an input with an invalid line has no commands, and FLUSHALL is recognized in any line and spelling", () => {
  for (const line of ['get "a', 'get "a"b', 'set a "b\ndel c\n"', 'set a {"x":1}'])
    expect(() => commandsIn(`ping\n${line}`)).toThrow("quotation mark in line 2");
  expect(() => commandsIn("ping\n".repeat(251))).toThrow("250 commands");
  expect(commandsIn('get flushall\nflush"all"\n"\\x46LUSHDB" async').map(deletesAllKeys)).toEqual([false, true, true]);
});

test("different entries of a stream look different", async () => {
  const shown = async (fields: string[]): Promise<string> => {
    const caller = callerOf(() => [[utf8Bytes("1-1"), fields.map(utf8Bytes)]]);
    const { rows } = await COLLECTIONS.get("stream")!.searches["Start at ID"]!(utf8Bytes("s"), utf8Bytes(""))(caller);
    return utf8(rows[0]!.cells[2] as Uint8Array);
  };
  expect(await shown(["a", "1", "b", "x=y  c=3"])).toBe('a=1  b="x=y  c=3"');
  expect(await shown(["a", "1", "b", "x=y", "c", "3"])).toBe('a=1  b="x=y"  c=3');
  expect(await shown(["a=b", "", "j", '{"a":1}', "k", '{"a": 1}', "l", `'"  m="`])).toBe(
    `"a=b"=""  j={"a":1}  k='{"a": 1}'  l="'""  m="""`,
  );
});

test("a reply is printed as in redis-cli, and passwords are not kept", () => {
  expect(replyText([1, [null, new RespError("ERR x")], []])).toBe(
    "1) (integer) 1\n2) 1) (nil)\n   2) (error) ERR x\n3) (empty array)",
  );
  expect(replyText(Array(2_000).fill(new Uint8Array(20_000)))).toMatch(/only the first 4 lines are shown\)$/);
  expect(redacted('"auth" a')).toBe('"auth" …');
  expect(["AUTH a b", "hello 3 auth a b", "acl setuser a >b", "get auth b"].map(redacted)).toEqual([
    "AUTH …",
    "hello 3 auth …",
    "acl setuser a …",
    "get auth b",
  ]);
});

test("commands, subcommands and options are completed", () => {
  const syntaxes = {
    CONFIG: "CONFIG subcommand",
    "CONFIG GET": "CONFIG GET name",
    SET: "SET key value [NX | KEEPTTL]",
  };
  const docs = Object.entries(syntaxes).map(([name, syntax]) => ({ name, syntax, summary: "" }));
  const lines = ["", "co", "config ", "config get g", "set a b ke", "set "];
  expect(lines.map((line) => complete(line, docs).words)).toEqual([[], ["CONFIG"], ["GET"], [], ["KEEPTTL"], []]);
  expect([withLastWord("set a b ke", "KEEPTTL"), withLastWord("config ", "GET")]).toEqual([
    "set a b KEEPTTL ",
    "config GET ",
  ]);
});

function callerOf(reply: (words: string[]) => RespValue): Caller & { readonly sent: string[] } {
  const sent: string[] = [];
  const call = async (command: Command): Promise<RespValue> => {
    const words = command.map((word) => (typeof word === "string" ? word : latin1(word)));
    sent.push(words[0] as string);
    return reply(words);
  };
  return { sent, call };
}

async function allPages<Row>(caller: Caller, first: ReadPage<Row>): Promise<(readonly Row[])[]> {
  const pages: (readonly Row[])[] = [];
  for (let read: ReadPage<Row> | undefined = first; read !== undefined; ) {
    const page: Page<Row> = await read(caller);
    pages.push(page.rows);
    read = page.next;
  }
  return pages;
}

test("the pages of a scan have every item once, however the replies are sized", async () => {
  const sizes = [250, ...Array<number>(30).fill(0), 7, 99];
  let last = 0;
  const replies = sizes.map((size) => Array.from({ length: size }, () => latin1Bytes(`${last++}`)));
  const caller = callerOf(([, cursor]) => [
    latin1Bytes(`${(Number(cursor) + 1) % sizes.length}`),
    replies[Number(cursor)]!,
  ]);
  const rowsOf = async (names: Uint8Array[]) => names.map((name) => Number(latin1(name)));
  const pagesWith = (prefix: string) =>
    allPages(caller, scanPages({ command: ["SCAN"], prefix: latin1Bytes(prefix), rowsOf, has: async () => true }));
  const pages = await pagesWith("");
  expect(pages.map(({ length }) => length)).toEqual([100, 100, 50, 100, 6]);
  expect(pages.flat()).toEqual([...Array(last).keys()]);
  expect((await pagesWith("355")).flat()).toEqual([355, ...Array(355).keys()]);
});

test("a page of a hash shows the current values, also if an earlier page has found its fields", async () => {
  const hash = new Map(Array.from({ length: 150 }, (_, at) => [`f${at}`, latin1Bytes("old")]));
  const caller = callerOf(([name, , ...args]) => {
    if (name === "HSCAN") return [latin1Bytes("0"), [...hash.keys()].map(latin1Bytes)];
    return name === "HMGET" ? args.map((field) => hash.get(field) ?? null) : args.slice(2).map(() => -1);
  });
  const first = await COLLECTIONS.get("hash")!.searches["Field prefix"]!(latin1Bytes("h"), latin1Bytes(""))(caller);
  hash.set("f101", latin1Bytes("new")).delete("f100");
  const { rows } = await first.next!(caller);
  expect([rows.length, rows[0]?.cells]).toEqual([49, [latin1Bytes("f101"), latin1Bytes("new"), ""]]);
});

test("a page has fewer rows if the reply would be too large", async () => {
  const caller = callerOf(([name, , from, to]) => {
    if (name === "LLEN") return 25;
    if (Number(to) - Number(from) >= 10) throw new ReplyTooLarge();
    return Array.from({ length: Math.min(25, Number(to) + 1) - Number(from) }, () => latin1Bytes("x"));
  });
  const pages = await allPages(
    caller,
    COLLECTIONS.get("list")!.searches["Start at index"]!(latin1Bytes("l"), latin1Bytes("")),
  );
  expect(pages.map((rows) => rows[0]?.cells[0])).toEqual(["0", "10", "20"]);
  expect(caller.sent.filter((name) => name === "LRANGE")).toHaveLength(4);
});

test("the pages of a string split no character, and any of them edits the whole string", async () => {
  const value = utf8Bytes("€".repeat(30_000));
  const caller = callerOf(([name, , from, to]) =>
    name === "STRLEN" ? value.length : value.subarray(Number(from), Number(to) + 1),
  );
  const parts = (await allPages(caller, stringPages(latin1Bytes("s"), ""))).flat();
  expect(parts.map(({ bytes }) => plainText(bytes)?.length)).toEqual([21_845, 8_155]);
  expect(parts[1]?.edit.fields[0]?.value).toEqual(value);
});

test("the samples of a node that is gone stay, and its return fetches what was missed", () => {
  const batch = (nowMs: number, ...nodes: string[]) => ({
    nowMs,
    reports: nodes.map((node) => ({ node, report: [{ atMs: nowMs - 2_000, value: 2 }] })),
  });
  const gone = extended(extended(NO_SERIES, batch(102_000, "a", "b")), batch(502_000, "a"));
  expect([100_000, 110_000, 500_000].map((atMs) => combined(gone, atMs, ({ value }) => value, "sum"))).toEqual([
    4,
    null,
    2,
  ]);
  expect([fittingPeriodMs(gone), gone.afterMs]).toEqual([900_000, 470_000]);
  expect(extended(gone, batch(512_000, "a", "b")).afterMs).toBe(0);
});
