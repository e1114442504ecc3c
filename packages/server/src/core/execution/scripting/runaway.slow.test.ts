import { expect, test } from "vitest";
import { LEVEL_3, latin1, latin1Bytes } from "../../base/index.ts";
import { ABORTED } from "../commands/index.ts";
import { Rows, shown } from "../commands/testing/rows.ts";
import { ReplyWriter } from "../resp/index.ts";
import { LuaRuntimes } from "./index.ts";
import { LuaInstance } from "./instance.ts";
import { LUA_OF_LEVEL_2, LUA_OF_LEVEL_3 } from "./limits.ts";
import { readModule } from "./testing/lua.ts";

function run(rows: Rows, script: string): string {
  const reply = rows.run("eval", script, "1", "k", "v");
  return reply === ABORTED ? "cache miss" : reply.type === "array" ? "array" : shown(reply);
}

const BUDGET = /^\(error\) ERR the script was ended after 30000000 instructions, and nothing was done/;
const MEMORY = /^\(error\) ERR the script was ended because it needs too much memory, and nothing was done/;
const DEPTH = /^\(error\) ERR the script was ended because its calls are nested too deeply, and nothing was done/;
const EITHER = /^\(error\) ERR the script was ended (after|because it needs)/;

test.each([
  ["while true do end", BUDGET],
  ["while true do pcall(function() while true do end end) end", BUDGET],
  ["while true do coroutine.wrap(function() end)() end", BUDGET],
  ['local s = "x" while true do s = s .. s end', MEMORY],
  ["local t = {} while true do t[#t+1] = {} end", MEMORY],
  ['return pcall(string.rep, "x", 1e8)', EITHER],
  ['local t = {} while true do pcall(function() t[#t+1] = ("x"):rep(1e6) .. #t end) end', EITHER],
  // These scripts spend their time in C libraries, and execute almost no Lua VM instructions.
  ['return ("a"):rep(40):find(("a*"):rep(30) .. "b")', BUDGET],
  ["local t = {} for i = 1, 1e5 do t[i] = {} end while true do collectgarbage() end", BUDGET],
  ['local s = ("x"):rep(8e6) while true do local x = s:find("xy", 1, true) end', BUDGET],
  ['local s = ("x"):rep(8e6) while true do local x = s:sub(1) end', BUDGET],
  ['local s = ("x"):rep(1e6) local a, b = s .. "a", s .. "b" while true do local x = a < b end', BUDGET],
  ['local s = ("1"):rep(8e6) while true do local x = tonumber(s) end', BUDGET],
  ['local s = ("x"):rep(8e6) while true do local x = #redis.sha1hex(s) end', BUDGET],
])("a script that would not end is ended, and nothing is done: %s", (script, answer) => {
  const rows = new Rows();
  expect(run(rows, `redis.call('set', KEYS[1], '1') ${script}`)).toMatch(answer);
  expect(rows.rows.size).toBe(0);
});

/** Runs `inner` inside 190 nested calls from C to Lua. */
const nested = (inner: string): string =>
  `local n = 0 local function f(s) n = n + 1 if n < 190 then return (s:gsub(".", f)) end return ${inner} end return f("x")`;
const PATTERN = '("a"):rep(20000):find("a?" .. ("a?"):rep(20000))';
const DEEP = [
  [`return ${PATTERN}`, /pattern too complex/],
  ["local t = {} for i = 1, 5000 do t = {t} end return t", /^array$/],
  ["local t = {} t[1] = t return t", /^array$/],
  ["cjson.encode_max_depth(1000) local t = {} for i = 1, 990 do t = {t} end return #cjson.encode(t)", /^1982$/],
  ['return #cmsgpack.unpack(("\\145"):rep(990) .. "\\1")', /^1$/],
  ['return loadstring(("("):rep(1e5) .. "1" .. (")"):rep(1e5))', /^\(nil\)$/],
  ["local function f() return pcall(f) end return f()", /^1$/],
  ['local function f(s) return (s:gsub(".", f)) end return f("x")', /C stack overflow/],
  ["local function f(n) return 1 + f(n + 1) end return f(1)", /stack overflow/],
  ["local function g() return coroutine.wrap(g)() end return g()", /C stack overflow/],
  [nested(PATTERN), /pattern too complex/],
  [nested('tostring(cjson.decode(("["):rep(990) .. ("]"):rep(990)))'), DEPTH],
  [nested('tostring(redis.pcall("get", "k"))'), /^"false"$/],
] as const;

/** Calls `inner` with stack space left for only about `frames` frames of this function. */
function withStackFor(frames: number, inner: () => void): void {
  const depthOf = (depth: number): number => {
    try {
      return depthOf(depth + 1);
    } catch {
      return depth;
    }
  };
  const descend = (left: number): void => {
    if (left > 0) descend(left - 1);
    else inner();
  };
  descend(depthOf(0) - frames);
}

test("the deepest recursion that Lua allows gives the same result with a third of the usual stack", () => {
  const rows = new Rows();
  const answers: string[] = [];
  let all = 0;
  const count = (): void => {
    all += 1;
    count();
  };
  expect(count).toThrow(RangeError);
  withStackFor(Math.floor(all / 3), () => {
    for (const [script] of DEEP) answers.push(run(rows, script));
  });
  for (const [at, [script, answer]] of DEEP.entries()) {
    expect(answers[at], script).toMatch(answer);
    expect(run(rows, script), script).toBe(answers[at]);
  }
});

test("a run leaves the same memory and the same budget in every instance, whatever ran before", () => {
  const one = latin1Bytes(":1\r\n");
  const host = {
    call: () => ({ length: one.length, moveTo: (target: Uint8Array, at: number) => target.set(one, at) }),
    allowed: () => true,
    log: () => {},
    progress: () => {},
  };
  const instances = [1, 2].map(
    () => new LuaInstance(new WebAssembly.Module(readModule(LUA_OF_LEVEL_3.file)), host, LUA_OF_LEVEL_3.memoryBytesMax),
  );
  const scripts = [
    'local t = {} for i = 1, 1e9 do t["k" .. i % 1000] = tostring({}) .. i end',
    'local r = {} for k in pairs(_G) do r[#r+1] = tostring(k) .. tostring(_G[k]) end return table.concat(r, " ") .. math.random()',
  ];
  const seen = scripts.map(() => new Set<string>());
  for (const instance of [...instances, ...instances]) {
    for (const [at, script] of scripts.entries()) {
      const compiled = instance.compile(latin1Bytes(script), 0, LUA_OF_LEVEL_2.instructionsMax);
      if (typeof compiled === "string" || !("image" in compiled)) throw new Error("it compiles");
      const reply = instance.run(compiled.image, [], [], 7, LUA_OF_LEVEL_2.instructionsMax);
      const text = typeof reply === "string" ? reply : latin1(reply);
      seen[at]?.add(`${text} ${instance.budget} ${instance.sha1(instance.touched)}`);
    }
  }
  expect(seen.map((each) => each.size)).toEqual([1, 1]);
});

test("a script that needs missing rows has no effect, and reports the other rows that it needs", () => {
  const rows = new Rows();
  const looked: string[] = [];
  const { get } = rows;
  rows.get = (slot, key) => {
    looked.push(latin1(key));
    return get.call(rows, slot, key);
  };
  const script = `redis.call('set', KEYS[1], 'x')
    local sum = 0
    for i = 1, 5 do sum = sum + (tonumber(redis.call('get', '{k}' .. i) or 0)) end
    return sum`;
  for (const key of ["{k}2", "{k}4"]) rows.absent.add(key);
  expect(rows.run("eval", script, "1", "{k}")).toBe(ABORTED);
  expect(rows.rows.size).toBe(0);
  expect(looked).toEqual(["{k}1", "{k}2", "{k}3", "{k}4", "{k}5"]);
  rows.absent.clear();
  rows.run("set", "{k}4", "7");
  expect(shown(rows.run("eval", script, "1", "{k}") as never)).toBe("7");
});

test("the cache of compiled scripts is bounded", () => {
  const runtime = new LuaRuntimes(readModule, latin1).at(LEVEL_3);
  const writer = new ReplyWriter();
  for (let n = 0; n < 400; n += 1) {
    const compiled = runtime.compile(latin1Bytes(`return ${n}`));
    if ("type" in compiled) writer.reply(compiled);
  }
  expect(writer.length).toBe(0);
  expect(runtime.imageBytes).toBeLessThanOrEqual(16 * 1024 * 1024);
  expect(runtime.cached(runtime.instance.sha1(latin1Bytes("return 0")))).toBeUndefined();
  expect(runtime.cached(runtime.instance.sha1(latin1Bytes("return 399")))).toBeDefined();
});
