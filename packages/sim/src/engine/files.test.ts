import { latin1, latin1Bytes } from "sherd/core/base";
import type { Files } from "sherd/platform/leveldb";
import { expect, test } from "vitest";
import { Random } from "../world/index.ts";
import { EngineFiles } from "./files.ts";

const SEEDS = 300;
const SYNCED = "s".repeat(5_000);
const WRITTEN = "w".repeat(9_000);

function write(files: Files, file: number, text: string): void {
  files.write(file, latin1Bytes(text), 0, text.length);
}

function contentOf(files: Files, name: string): string | undefined {
  if (!files.list("").includes(name)) return undefined;
  const bytes = new Uint8Array(files.size(name));
  files.read(files.open(name, false), bytes, 0, bytes.length, 0);
  return latin1(bytes);
}

/** The files of `work` that survive `end`, for many seeds. `certain` means that all writes were acknowledged. */
function outcomes(work: (files: Files) => void, end: "kill" | "losePower", certain: boolean): Files[] {
  return Array.from({ length: SEEDS }, (_, seed) => {
    const files = new EngineFiles();
    work(files.mount());
    if (certain) files.certain(files.position);
    files[end](new Random(BigInt(seed)));
    return files.mount();
  });
}

const kinds = (all: readonly Files[], name: string): Set<string> =>
  new Set(
    all.map((files) => {
      const content = contentOf(files, name);
      if (content === undefined) return "no file";
      const rest = content.slice(SYNCED.length);
      if (!content.startsWith(SYNCED)) return "less than was synced";
      if (rest === WRITTEN) return "all";
      if (WRITTEN.startsWith(rest)) return rest === "" ? "what was synced" : "cut";
      return /^[w\0]*$/.test(rest) ? "zeroed" : "rubbish";
    }),
  );

function append(files: Files): void {
  const file = files.open("a", true);
  write(files, file, SYNCED);
  files.sync(file, true, undefined);
  write(files, file, WRITTEN);
}

test("a power failure corrupts only unsynced data", () => {
  expect([...kinds(outcomes(append, "losePower", true), "a")].sort()).toEqual([
    "all",
    "cut",
    "rubbish",
    "what was synced",
    "zeroed",
  ]);
});

test("a killed process leaves its writes up to some point after the last observed one", () => {
  expect([...kinds(outcomes(append, "kill", true), "a")]).toEqual(["all"]);
  expect([...kinds(outcomes(append, "kill", false), "a")]).toEqual(
    expect.arrayContaining(["no file", "less than was synced", "what was synced", "all"]),
  );
});

test("unsynced new files may vanish, and deleted files may reappear", () => {
  const rename = (files: Files): void => {
    append(files);
    files.remove("a");
    write(files, files.open("b", true), SYNCED);
  };
  const lists = outcomes(rename, "losePower", true).map((files) => files.list("").join());
  expect(new Set(lists)).toEqual(new Set(["", "a", "b", "a,b"]));
  const synced = (files: Files): void => {
    rename(files);
    files.rename("b", "c");
  };
  expect(new Set(outcomes(synced, "losePower", true).map((files) => files.list("").join()))).toEqual(new Set(["c"]));
});
