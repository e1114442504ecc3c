import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { ENCODINGS } from "./testing/saved-ways.ts";
import { readTextFile, textOf } from "./text-file.ts";

const SOURCE = { from: "a.txt", code: "SHERD_CONFIG_INVALID" } as const;
const read = (bytes: Uint8Array): string => textOf(bytes, SOURCE);

test.each(Object.entries(ENCODINGS))("%s, with any line endings", (_, encode) => {
  const text = "# Grüße\nname: 東京 \u{1f600}\n\nlast: ÿ";
  for (const lineEnd of ["\n", "\r\n", "\r"]) expect(read(encode(text.replaceAll("\n", lineEnd)))).toBe(text);
  expect(read(encode("a\r\nb\rc\n\rd\n"))).toBe("a\nb\nc\n\nd\n");
  expect(read(encode("a"))).toBe("a");
});

test("an empty file and a literal replacement character are text", () => {
  expect(read(Buffer.alloc(0))).toBe("");
  expect(read(Buffer.from("a\ufffd"))).toBe("a\ufffd");
});

test.each([
  ["Latin-1", Buffer.from("pass: caf\u00e9\n", "latin1")],
  ["UTF-16 without a mark", Buffer.from("pass: cafe\n", "utf16le")],
  ["truncated UTF-16", Buffer.from([0xff, 0xfe, 0x61, 0x00, 0x62])],
  ["UTF-32", Buffer.from([0xff, 0xfe, 0, 0, 0x61, 0, 0, 0])],
])("%s is refused", (_, bytes) => {
  expect(() => read(bytes)).toThrow(
    "a.txt: it is not valid UTF-8, or UTF-16 with a byte-order mark: save the file as UTF-8.",
  );
});

test("a file that cannot be read is named, with the setting that named it", () => {
  const directory = mkdtempSync(join(tmpdir(), "sherd-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const path = join(directory, "users.acl");
  const open = (): string => readTextFile(path, { code: "SHERD_CLUSTER_FILE", namedBy: "aclFile" });
  expect(open).toThrow(`SHERD_CLUSTER_FILE: aclFile: ${path} cannot be read: ENOENT`);
  writeFileSync(path, Buffer.from("user\u00e9", "latin1"));
  expect(open).toThrow(`SHERD_CLUSTER_FILE: aclFile: ${path}: it is not valid UTF-8`);
  writeFileSync(path, "\ufeffuser a\r\n");
  expect(open()).toBe("user a\n");
  expect(() => readTextFile(directory, { code: "SHERD_CONFIG_INVALID" })).toThrow(
    `${directory} cannot be read: EISDIR`,
  );
  writeFileSync(path, Buffer.alloc(16 * 1024 * 1024 + 1, "a"));
  expect(open).toThrow(/it has 16777217 bytes, and 16777216 are allowed/);
});
