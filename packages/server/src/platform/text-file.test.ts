import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import fc from "fast-check";
import { expect, onTestFinished, test } from "vitest";
import { ENCODINGS } from "./testing/saved-ways.ts";
import { readTextFile, TextLines, textOf } from "./text-file.ts";

const SOURCE = { from: "a.txt", code: "SHERD_CONFIG_INVALID" } as const;
const read = (bytes: Uint8Array): string => textOf(bytes, SOURCE);

test.each(Object.entries(ENCODINGS))("%s, with any line endings", (_, encode) => {
  const text = "# Grüße\nname: 東京 \u{1f600}\n\nlast: ÿ";
  for (const lineEnd of ["\n", "\r\n", "\r"]) expect(read(encode(text.replaceAll("\n", lineEnd)))).toBe(text);
  expect(read(encode("a\r\nb\rc\n\rd\n"))).toBe("a\nb\nc\n\nd\n");
  expect(read(encode("a"))).toBe("a");
});

test("concatenated files may each have a byte-order mark", () => {
  expect(read(Buffer.from("\ufeffone\n\ufefftwo\nth\ufeffree"))).toBe("one\ntwo\nth\ufeffree");
  expect(read(Buffer.alloc(0))).toBe("");
});

test("property: a file decoded in chunks yields the same text, in complete lines", () => {
  const text = fc.string({ unit: "binary" }).map((any) => `a${any.replace(/[\0\ufeff]|\p{Cs}/gu, "")}`);
  const cuts = fc.array(fc.nat({ max: 40 }), { maxLength: 5 });
  fc.assert(
    fc.property(text, cuts, fc.constantFrom(...Object.values(ENCODINGS)), (text, cuts, encode) => {
      const bytes = encode(text);
      const places = [...cuts].sort((a, b) => a - b);
      const lines = new TextLines(SOURCE);
      const pieces = [0, ...places].map((from, at) => lines.push(bytes.subarray(from, places[at] ?? bytes.length)));
      for (const piece of pieces) expect(piece === "" || piece.endsWith("\n")).toBe(true);
      expect(pieces.join("") + lines.end()).toBe(text.replace(/\r\n?/g, "\n"));
    }),
  );
});

test("invalid UTF-8 is rejected with its position", () => {
  const refused = (text: string): string => {
    try {
      return `read as ${JSON.stringify(read(Buffer.from(text, "latin1")))}`;
    } catch (error) {
      return (error as { detail: string }).detail;
    }
  };
  const why = (place: string, byte: string): string =>
    `a.txt:${place}: the byte 0x${byte} is not UTF-8: save the file as UTF-8.`;
  expect(refused("name: a\npass: caf\u00e9\n")).toBe(why("2:10", "E9"));
  expect(refused("a\rb\r\nc \u00e4 \u00f6")).toBe(why("3:3", "E4"));
  // The invalid byte follows multi-byte characters and a literal replacement character.
  expect(refused(`${Buffer.from("é\ufffd\u{1f600}").toString("latin1")}\u0093`)).toBe(why("1:5", "93"));
  expect(refused("a \u00c3")).toBe(why("1:3", "C3"));
  expect(refused("a\n\n b\0")).toBe("a.txt:3:3: unexpected zero byte: the file is corrupt or is not text.");
  expect(() => read(Buffer.from([0xff, 0xfe, 0x61, 0x00, 0x62]))).toThrow(/a\.txt: it begins as UTF-16/);
});

test("an error in a later chunk has its line number in the file", () => {
  const lines = new TextLines(SOURCE);
  expect(lines.push(Buffer.from("one\ntwo\nth"))).toBe("one\ntwo\n");
  expect(() => lines.push(Buffer.from("r\u00e9e\n", "latin1"))).toThrow(/a\.txt:3:4: the byte 0xE9/);
});

test("a comment may contain any bytes", () => {
  expect(read(Buffer.from("  # f\u00fcr alle\nname: a\n", "latin1"))).toBe("  # f\ufffdr alle\nname: a\n");
  const free = { ...SOURCE, meaningless: /^[^:]*$/ };
  expect(textOf(Buffer.from("f\u00fcr alle\nname: a\n", "latin1"), free)).toBe("f\ufffdr alle\nname: a\n");
});

test("a file that cannot be read is named, with the setting that named it", () => {
  const directory = mkdtempSync(join(tmpdir(), "sherd-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const path = join(directory, "users.acl");
  const open = (): string => readTextFile(path, { code: "SHERD_CLUSTER_FILE", namedBy: "aclFile" });
  expect(open).toThrow(`SHERD_CLUSTER_FILE: aclFile: ${path} cannot be read: ENOENT`);
  writeFileSync(path, Buffer.from("user\u00e9", "latin1"));
  expect(open).toThrow(`SHERD_CLUSTER_FILE: aclFile: ${path}:1:5: the byte 0xE9`);
  writeFileSync(path, "\ufeffuser a\r\n");
  expect(open()).toBe("user a\n");
  expect(() => readTextFile(directory, { code: "SHERD_CONFIG_INVALID" })).toThrow(
    `${directory} cannot be read: EISDIR`,
  );
  writeFileSync(path, Buffer.alloc(16 * 1024 * 1024 + 1, "a"));
  expect(open).toThrow(/it has 16777217 bytes, and 16777216 are allowed/);
});
