import { spawnSync } from "node:child_process";
import {
  chmodSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { COMPRESSIONS, compressionOfContent } from "../files/compression.ts";
import { openInput } from "../files/input.ts";
import type { DataRecord } from "../record.ts";
import { describeLeftOut } from "../report.ts";
import { digestOf } from "../types/table.ts";
import { ChunkedValue } from "../values/value.ts";
import { checkExport, type ExportHandlers, readInput } from "./read-file.ts";
import { writeExport } from "./write-file.ts";

const readExport = async (path: string, handlers: ExportHandlers) => readInput(await openInput(path), handlers);

let directory = "";
let path = "";

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), "sherd-export-"));
  path = join(directory, "keys.jsonl");
  onTestFinished(() => rmSync(directory, { recursive: true }));
});

const records = (...keys: readonly string[]): DataRecord[] =>
  keys.map((key) => ({
    database: 0,
    key: Buffer.from(key),
    value: Buffer.from(`value of ${key}`),
    expiresAtMs: undefined,
  }));

const write = async (to: string, ...keys: readonly string[]): Promise<number> =>
  (await writeExport(to, (sink) => sink.take(records(...keys)))).keys;

const ignore = (): Promise<void> => Promise.resolve();

interface Read {
  readonly keys: string[];
  readonly checked: number[];
  readonly error: string | undefined;
}

async function read(from = path): Promise<Read> {
  const keys: string[] = [];
  const checked: number[] = [];
  const take = (some: readonly DataRecord[]): Promise<void> => {
    keys.push(...some.map(({ key }) => Buffer.from(key).toString()));
    return Promise.resolve();
  };
  const error = await readExport(from, { take, takeExtras: ignore, onChecked: (count) => checked.push(count) }).then(
    () => undefined,
    (reason: Error) => reason.message,
  );
  return { keys, checked, error };
}

test("a file is read as it was written, and its keys are counted first", async () => {
  expect(await write(path, "a", "b", "ö")).toBe(3);
  expect(await read()).toEqual({ keys: ["a", "b", "ö"], checked: [3], error: undefined });
  expect(readdirSync(directory)).toEqual(["keys.jsonl"]);
});

test("exports can be concatenated, and saved by any editor or shell", async () => {
  await write(path, "a");
  const one = readFileSync(path, "utf8");
  const two = `${one}\n${one.replaceAll('"a"', '"ö"')}`;
  const windows = two.replaceAll("\n", "\r\n");
  const saved: readonly (string | Buffer)[] = [
    two.trimEnd(),
    `\ufeff${windows}`,
    Buffer.from(`\ufeff${windows}`, "utf16le"),
    two.replaceAll("\n", "\r"),
  ];
  for (const bytes of saved) {
    writeFileSync(path, bytes);
    expect(await read()).toEqual({ keys: ["a", "ö"], checked: [2], error: undefined });
  }
});

test("a damaged or foreign file delivers nothing, and the error names the line", async () => {
  await write(path, ...Array.from({ length: 5_000 }, (_, at) => `key-${at}`));
  const whole = readFileSync(path, "utf8");
  const lines = whole.split("\n");
  const changed = (number: number, line: string): string => lines.with(number - 1, line).join("\n");
  const cases: readonly (readonly [string | Buffer, string])[] = [
    [changed(4_321, (lines[4_320] as string).slice(0, -3)), "SHERD_EXPORT_LINE: PATH:4321: it is not JSON"],
    [
      changed(17, '{"key":"a","type":"hash"}'),
      'SHERD_EXPORT_LINE: PATH:17: "value" of a hash must be a non-empty array',
    ],
    [lines.toSpliced(99, 1).join("\n"), "SHERD_EXPORT_LINE: PATH:5001: it counts 5000 keys, but there are 4999"],
    [whole + (lines[1] as string), "SHERD_EXPORT_LINE: PATH:5003: an export begins with a line that names its format"],
    [`${lines[0]}\n${whole}`, "SHERD_EXPORT_LINE: PATH:2: another export begins before this one has ended"],
    [Buffer.from(changed(9, '{"key":"Zoë","value":""}'), "latin1"), "SHERD_EXPORT_LINE: PATH:9: it is not valid UTF-8"],
    [Buffer.from(whole, "utf16le"), "SHERD_EXPORT_LINE: PATH:1: it is not valid UTF-8"],
    ["REDIS0011\n", "SHERD_EXPORT_LINE: PATH:1: it is not JSON"],
    [lines.slice(0, 3).join("\n"), "SHERD_EXPORT_CUT: PATH: it ends at line 3, after 2 keys."],
    [whole.slice(0, whole.indexOf("key-9") + 3), "SHERD_EXPORT_CUT: PATH: it ends at line 11, after 9 keys."],
    [Buffer.from(`${lines[0]}\n{"key":"ö`).subarray(0, -1), "SHERD_EXPORT_CUT: PATH ends within line 2."],
    ["", "SHERD_EXPORT_CUT: PATH: it is empty."],
  ];
  for (const [bytes, error] of cases) {
    writeFileSync(path, bytes);
    expect(await read()).toEqual({
      keys: [],
      checked: [],
      error: expect.stringContaining(error.replace("PATH", path)) as string,
    });
  }
});

test("likely mistakes in a hand-made file are warnings", async () => {
  const lines = [
    '{"format":"sherd-export","version":1}',
    ...[0, -1, 1767225600, 1767225600000].map((time) => `{"key":"a","value":"","expiresAtMs":${time}}`),
    ...[0, 3].map((database) => `{"key":"b","value":"","database":${database}}`),
    '{"key":"c","value":"","ttl":60}',
    ...[0, 60].map((time) => `{"key":"d","type":"hash","value":["f",""],"fieldsExpireAtMs":[${time}]}`),
    '{"keys":9}',
  ];
  writeFileSync(path, lines.join("\n"));
  expect((await checkExport(path)).warnings).toEqual(
    [
      ':2 and 2 later lines: "expiresAtMs" is before September 2001',
      ':7: "database" is ignored on the line of a key, so the key goes to database 0.',
      ':8: the field "ttl" is unknown',
      ':10: "fieldsExpireAtMs" has a time before September 2001',
    ].map((text) => expect.stringContaining(path + text) as string),
  );
});

test("a misspelled field on the line of an index is a warning", async () => {
  const lines = [
    '{"format":"sherd-export","version":6}',
    '{"index":["a","SCHEMA","state","TAG"],"aliases":["old"]}',
    '{"index":["b","SCHEMA","state","TAG"],"alias":["live"]}',
    '{"keys":0}',
  ];
  writeFileSync(path, lines.join("\n"));
  expect((await checkExport(path)).warnings).toEqual([`${path}:3: the field "alias" is unknown, and is ignored.`]);
});

test("a failed export keeps the previous file and leaves no temporary file", async () => {
  await write(path, "old");
  const failing = writeExport(path, async (sink) => {
    await sink.take(records("new"));
    throw new Error("the store is gone");
  });
  await expect(failing).rejects.toThrow("the store is gone");
  expect((await read()).keys).toEqual(["old"]);
  expect(readdirSync(directory)).toEqual(["keys.jsonl"]);
});

test("an export to a symbolic link replaces the link's target", async () => {
  await write(path, "old");
  const link = join(directory, "latest");
  symlinkSync(path, link);
  await write(link, "new");
  expect((await read()).keys).toEqual(["new"]);
  expect(readdirSync(directory).sort()).toEqual(["keys.jsonl", "latest"]);
});

test.each([
  [0o644, 0o600],
  [0o400, 0o400],
])("an export that replaces a file is for its owner only, and gains no permission (%#)", async (before, after) => {
  await write(path, "old");
  chmodSync(path, before);
  await write(path, "new");
  expect(statSync(path).mode & 0o777).toBe(after);
});

test("overlapping exports do not mix, even if they have the same process id, as they do in containers", async () => {
  await writeExport(path, async (sink) => {
    await write(path, "a key of the other export");
    await sink.take(records("last"));
  });
  expect(await read()).toMatchObject({ keys: ["last"], error: undefined });
});

test("a system error names the path", async () => {
  const nowhere = join(directory, "none", "keys.jsonl");
  await expect(write(nowhere, "a")).rejects.toThrow(`SHERD_EXPORT_FILE: ${nowhere}: ENOENT`);
  expect((await read(nowhere)).error).toContain(`SHERD_EXPORT_FILE: ${nowhere}: ENOENT`);
  expect((await read(directory)).error).toContain(`SHERD_EXPORT_FILE: ${directory}: EISDIR`);
});

const largeList = (filler: string): ChunkedValue =>
  new ChunkedValue(
    "list",
    Array.from({ length: 20 }, (_, at) => [Buffer.alloc(500_000, `${filler}${at}`)]),
  );

test("large values are written as chunks that stay together, in a section that older versions refuse", async () => {
  const large = (name: string): DataRecord => ({
    database: 0,
    key: Buffer.from(name),
    value: largeList(name),
    expiresAtMs: 7,
  });
  await writeExport(path, async (sink) => {
    await Promise.all([sink.take([...records("a"), large("x")]), sink.take([large("y")]), sink.take(records("b"))]);
  });
  const digests: Record<string, string> = {};
  await readExport(path, {
    onChecked: () => {},
    takeExtras: ignore,
    async take(some) {
      for (const { key, value } of some) digests[key.toString()] = digestOf(value, 0);
    },
  });
  expect(Object.keys(digests)).toEqual(["a", "x", "y", "b"]);
  expect(digests).toMatchObject({ x: digestOf(largeList("x"), 0), y: digestOf(largeList("y"), 0) });
  const lines = readFileSync(path, "utf8").split("\n");
  expect(lines.slice(3, 5).map((line) => JSON.parse(line) as unknown)).toMatchObject([
    { version: 3 },
    { key: "x", chunks: 10 },
  ]);
});

test("a chunk that is missing, repeated or without its key is refused", async () => {
  const header = '{"format":"sherd-export","version":3}';
  const key = '{"key":"l","type":"list","chunks":2}';
  const [one, two] = ['{"chunk":1,"value":["a"]}', '{"chunk":2,"value":["b"]}'];
  for (const [lines, error] of [
    [[key, two], ":3: chunk 1 of 2 of the preceding key must come here"],
    [[key, one, one], ":4: chunk 2 of 2"],
    [[key, one], ":4: chunk 2 of 2"],
    [[key, one, two, two], ":5: this chunk belongs to no key"],
  ] as const) {
    writeFileSync(path, `${[header, ...lines, '{"keys":1}'].join("\n")}\n`);
    expect(await read()).toMatchObject({ keys: [], error: expect.stringContaining(error) as string });
  }
});

test("an incomplete export names its keys and replaces only another incomplete export", async () => {
  const writeIncomplete = (key: string): ReturnType<typeof writeExport> =>
    writeExport(path, async (sink) => {
      await sink.take(records(key));
      await sink.leaveOut({ database: 2, key: Buffer.from("lost"), reason: "why" });
    });
  await writeIncomplete("first");
  expect((await writeIncomplete("second")).divertedTo).toBeUndefined();
  expect((await read()).keys).toEqual(["second"]);
  expect(describeLeftOut((await checkExport(path)).leftOut)).toBe('left out: 1 key (why): "lost" in database 2\n');

  await write(path, "complete");
  expect((await writeIncomplete("third")).divertedTo).toMatch(/keys\.jsonl\.incomplete$/);
  expect((await read()).keys).toEqual(["complete"]);
  expect((await read(`${path}.incomplete`)).keys).toEqual(["third"]);
});

test("an export of sherd 0.2.0 that only counts its missing keys is recognized as incomplete", async () => {
  writeFileSync(path, '{"format":"sherd-export","version":1}\n{"keys":0,"leftOut":{"list over 8388608 bytes":2}}\n');
  expect(describeLeftOut((await checkExport(path)).leftOut)).toBe("left out: 2 keys (list over 8388608 bytes)\n");
});

const installed = Object.entries(COMPRESSIONS).filter(
  ([method]) => method === "gzip" || spawnSync(method, ["--help"]).error === undefined,
);

test.each(installed)("%s is chosen by the name, and recognized by the content", async (method, { suffix }) => {
  const keys = Array.from({ length: 300 }, (_, at) => `key-${at}`);
  await write(path + suffix, ...keys);
  const packed = readFileSync(path + suffix);
  expect(compressionOfContent(packed)).toBe(method);
  writeFileSync(path, packed);
  expect(await read()).toEqual({ keys, checked: [keys.length], error: undefined });
  writeFileSync(path, packed.subarray(0, -6));
  const error = expect.stringContaining(`SHERD_EXPORT_CUT: ${path}: its ${method} data is corrupt`) as string;
  expect(await read()).toEqual({ keys: [], checked: [], error });
});

test("a missing compression program is named, and leaves no file", async () => {
  vi.stubEnv("PATH", directory);
  onTestFinished(() => void vi.unstubAllEnvs());
  await expect(write(`${path}.zst`, "a")).rejects.toThrow("The program zstd cannot be run");
  expect(readdirSync(directory)).toEqual([]);
});

test.runIf(process.platform === "linux")("a full disk ends a compressed export", async () => {
  const fill = async (sink: { take(some: DataRecord[]): Promise<void> }): Promise<void> => {
    for (let at = 0; ; at += 1) await sink.take(records(...Array.from({ length: 99 }, (_, n) => `${at * 7919 + n}`)));
  };
  await expect(writeExport("/dev/full", fill, { compression: "gzip" })).rejects.toThrow("ENOSPC");
});

test("users and functions travel in a private file, whose truncation between sections is noticed", async () => {
  const extras = {
    scripts: [],
    functions: [Buffer.from("#!lua name=f")],
    indexes: [],
    users: ["user z\xff on nopass"],
  };
  await writeExport(path, (sink) => sink.take(records("a")), { extras });
  expect(statSync(path).mode & 0o077).toBe(0);
  const found: unknown[] = [];
  await readExport(path, { take: ignore, onChecked() {}, takeExtras: async (some) => void found.push(some) });
  expect(found).toEqual([extras]);
  writeFileSync(path, `${readFileSync(path, "utf8").split("\n").slice(0, 3).join("\n")}\n`);
  expect((await read()).error).toContain("SHERD_EXPORT_CUT");
});
