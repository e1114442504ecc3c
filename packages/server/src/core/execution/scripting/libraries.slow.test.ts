import { expect, test, vi } from "vitest";
import { bytesEqual, LEVEL_3, latin1, latin1Bytes } from "../../base/index.ts";
import { Libraries } from "../commands/index.ts";
import { LuaRuntimes } from "./lua-runtimes.ts";
import type { LoadedLibrary, LuaRuntime } from "./runtime.ts";
import { readModule, testLua } from "./testing/lua.ts";

const newRuntime = (): LuaRuntime => new LuaRuntimes(readModule, latin1).at(LEVEL_3);

function load(runtime: LuaRuntime, top: string, lines: string[] = []): LoadedLibrary["result"] {
  const code = latin1Bytes(`#!lua name=l\n${top}\nredis.register_function('f', function() end)`);
  return runtime.loadLibrary(code, (_, text) => void lines.push(latin1(text))).result;
}

test("a replica that has never seen a library builds the same image as the node that loaded it", () => {
  const busy = newRuntime();
  load(busy, "local t = {} for i = 1, 1000 do t[i] = {i} end");
  load(busy, "return nil + 1");
  const lines: string[] = [];
  const loaded = load(busy, "local t = {[{}] = 1, [{}] = 2} redis.log(redis.LOG_NOTICE, 'loading')", lines);
  if ("type" in loaded) throw new Error("the library is valid");
  expect(bytesEqual(newRuntime().imageOf(loaded.library, loaded.library), loaded.image)).toBe(true);
  expect(lines).toEqual(["loading"]);
});

test("a library of 1 MiB loads", () => {
  const helper = (at: number): string =>
    `m.f${at} = function(a, b) if a > ${at} then return redis.call('hget', a, 'field${at}') end return b .. '${"x".repeat(120)}' end`;
  const top = `local m = {}\n${Array.from({ length: 5_000 }, (_, at) => helper(at)).join("\n")}`;
  expect(top.length).toBeGreaterThan(1024 * 1024);
  expect(load(newRuntime(), top)).toHaveProperty("library.name", "l");
});

test("a library that loops or needs too much memory is refused", () => {
  expect(load(testLua.at(LEVEL_3), "while true do end")).toMatchObject({
    text: expect.stringContaining("FUNCTION LOAD timeout"),
  });
  const large = load(newRuntime(), "local t = {} for i = 1, 1.1e6 do t[i] = i end");
  expect(large).toMatchObject({ text: expect.stringContaining("needs more than 16777216 bytes") });
});

test("a library whose name would not fit into the name of a system row is refused", () => {
  const named = (length: number): LoadedLibrary["result"] => {
    const code = `#!lua name=${"n".repeat(length)}\nredis.register_function('f', function() end)`;
    return testLua.at(LEVEL_3).loadLibrary(latin1Bytes(code), () => undefined).result;
  };
  expect(named(240)).toHaveProperty("library");
  expect(named(241)).toMatchObject({ text: "Library names can be at most 240 characters long" });
});

test("a node builds the image of each library once, however large they are together, and drops replaced ones", () => {
  const runtime = newRuntime();
  const all = ["a", "b", "c", "d"].map((letter) => {
    const loaded = load(runtime, `local large = '${letter}' for i = 1, 21 do large = large .. large end`);
    if ("type" in loaded) throw new Error("the library is valid");
    return loaded.library;
  });
  const libraries = new Libraries(all.slice(1));
  expect(libraries.imageBytes).toBeGreaterThan(16 * 1024 * 1024);
  const built = vi.spyOn(runtime, "loadLibrary");
  for (const library of [...libraries.all, ...libraries.all]) runtime.imageOf(library, libraries);
  expect(built).toHaveBeenCalledTimes(3);
  runtime.imageOf(all[0]!, all[0]!);
  runtime.imageOf(all[1]!, all[1]!);
  expect(built).toHaveBeenCalledTimes(5);
});
