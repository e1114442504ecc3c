import type { RespValue } from "@sherd/client/protocol";
import { expect, test } from "vitest";
import { latin1, latin1Bytes } from "./bytes.ts";
import type { Caller } from "./commands.ts";
import { deletePreviewed, NOTHING_DELETED, previewDeletion } from "./deletion.ts";
import { keyPages } from "./keys.ts";
import { patternOf, searchForPrefix } from "./patterns.ts";
import { offersOf, whyNotOffered } from "./permissions.ts";
import { branchesOf, sampleKeys } from "./prefixes.ts";

const callerOf = (reply: (words: string[]) => RespValue): Caller => ({
  call: async (command) => reply(command.map((word) => (typeof word === "string" ? word : latin1(word)))),
});
const scanned = (cursor: number, names: string[]): RespValue => [latin1Bytes(`${cursor}`), names.map(latin1Bytes)];
const numbered = (length: number): string[] => Array.from({ length }, (_, at) => `k${at}`);
const ALL = { search: "*", type: "" };

test.each([
  ["user:", "user:*"],
  ["user:?[a-c]", "user:?[a-c]"],
  ["a\\*", "a\\**"],
  ["a\\x2a", "a\\**"],
  ["a\\", "a\\\\*"],
  ["a\\\\*b", "a\\\\*b"],
  ["ö\\xff", "\xc3\xb6\xff*"],
  ["[\\x28-\\x2a]", "[\\(\\)\\*]"],
  ["[^\\x2d-/a-c]", "[^\\-\\.\\/a-c]"],
  ["[a\\-c]-\\*", "[a\\-c]-\\*"],
  ["\\[a-\\*", "\\[a-\\**"],
  [searchForPrefix(latin1Bytes("[\\*?]\n")), "\\[\\\\\\*\\?\\]\n*"],
])("the search %j has the pattern %j", (text, pattern) => expect(latin1(patternOf(text))).toBe(pattern));

test("a search goes on to rare matches, shows them as it finds them, and continues after a stop", async () => {
  const caller = callerOf(([name, arg = ""]) => {
    if (name === "TYPE") return arg === "*0" ? "none" : "string";
    return scanned((Number(arg) + 1) % 100, ["30", "90"].includes(arg) ? [arg] : []);
  });
  const shown: number[] = [];
  const page = await keyPages("*0", "")(caller, ({ rows }) => shown.push(rows.length) < 40);
  expect([shown[0], shown.at(-1), page.cursor]).toEqual([0, 1, "40"]);
  expect(await page.next!(caller, () => true)).toEqual({ rows: [{ key: latin1Bytes("90"), type: "string" }] });
});

test.each([
  ["a[1]", "", ["a[1]"]],
  ["a[1]", "hash", []],
  ["a\\*", "", ["a*"]],
  ["a\\\\*", "string", ["a\\*"]],
])("the list and the preview of %j with the type %j have the exact name %j", async (search, type, names) => {
  const caller = callerOf(([name]) => (name === "TYPE" ? "string" : scanned(0, [])));
  const { rows } = await keyPages(search, type)(caller);
  expect(rows.map(({ key }) => latin1(key))).toEqual(names);
  expect(await previewDeletion(caller, { search, type }, () => {})).toMatchObject({ names });
});

test("a deletion sends only the previewed names, and stops on request", async () => {
  const [names, sent] = [numbered(450), [] as string[]];
  const caller = callerOf(([name, key = ""]) => {
    if (name === "TYPE") return "none";
    return name === "SCAN" ? scanned(0, [...names, "k0"]) : sent.push(key);
  });
  const found = await previewDeletion(caller, ALL, () => {});
  names.push("later");
  const stop = new AbortController();
  await deletePreviewed(found, stop.signal, () => {});
  expect(sent.splice(0)).toEqual(numbered(450));
  await deletePreviewed(found, stop.signal, () => stop.abort());
  expect(sent).toEqual(numbered(200));
  for (const limits of [
    { keys: 3, bytes: 99 },
    { keys: 99, bytes: 7 },
  ]) {
    expect(await previewDeletion(caller, ALL, () => {}, limits)).toMatchObject({
      names: numbered(3),
      isComplete: false,
    });
  }
  await expect(previewDeletion(caller, { ...ALL, search: "" }, () => {})).rejects.toThrow("Enter a prefix");
});

test("a deletion counts denied and missing keys, and ends at any other failure", async () => {
  const database = callerOf(([, key]) => {
    if (key === "k1" || key === "k201") throw new Error(key === "k1" ? "NOPERM" : "CLUSTERDOWN");
    return key === "k2" ? 0 : 1;
  });
  let counts = NOTHING_DELETED;
  const done = deletePreviewed(
    { database, names: numbered(900), isComplete: true },
    new AbortController().signal,
    (next) => {
      counts = next;
    },
  );
  await expect(done).rejects.toThrow("CLUSTERDOWN");
  expect(counts).toEqual({ deleted: 397, missing: 1, denied: 1 });
});

test("a bounded sample is scaled to the database, and ids form no branches", async () => {
  const caller = callerOf(([name, cursor, key]) => {
    if (name === "SCAN")
      return scanned(
        1,
        numbered(128).map((id, at) => `${at % 4 ? "a" : "b"}:${cursor}${id}:x`),
      );
    if (key?.startsWith("b")) throw new Error("NOPERM");
    return name === "DBSIZE" ? 100_000 : 10;
  });
  const sample = await sampleKeys(caller, () => {});
  expect(branchesOf(sample, "")).toMatchObject([
    { prefix: "a:", sampled: 2_400, keys: 75_000, bytes: 750_000 },
    { prefix: "b:", sampled: 800, keys: 25_000, bytes: undefined },
  ]);
  expect(branchesOf(sample, "a:")).toMatchObject([{ prefix: undefined, keys: 75_000 }]);
});

test("a change is offered only with all of its commands", () => {
  expect(Object.values(offersOf(["watch", "multi", "exec"], "hash"))).not.toContain(true);
  expect(offersOf(["hsetex", "hdel", "unlink"], "hash")).toMatchObject({
    edit: false,
    remove: false,
    deleteMatching: true,
  });
  const allowed = ["watch", "multi", "exec", "hset", "hsetex", "expire"];
  expect(whyNotOffered(allowed, "hash", 1)).toContain("may not run HDEL, UNLINK on this key");
  expect(whyNotOffered([...allowed, "hdel", "unlink"], "hash", 1)).toBeUndefined();
  expect([1, 2e6].map((bytes) => offersOf(["watch", "multi", "exec", "set"], "string", bytes).edit)).toEqual([
    true,
    false,
  ]);
});
