import { createHash } from "node:crypto";

/**
 * The scripts of the fuzzing clients. Their replies and writes expose every input of a script: the entry's time, random
 * numbers, rows, and the results of commands that are passed as arguments. All replicas must agree on them.
 */
export const SCRIPTS: readonly string[] = [
  "return redis.pcall(unpack(ARGV))",
  "redis.pcall('append', KEYS[1], math.random(9)) return {redis.call('time'), math.random(1000), redis.pcall(unpack(ARGV))}",
  "local r = {} for i = 1, 3 do r[i] = redis.pcall('get', KEYS[1]) redis.pcall(unpack(ARGV)) end return r",
  "redis.pcall(unpack(ARGV)) redis.pcall('setrange', KEYS[1], 3, #KEYS) return redis.call('nosuch')",
  "local k = redis.call('keys', '*') redis.pcall('set', KEYS[1], table.concat(k, ' ', 1, math.min(#k, 9)) .. #k) return {k, redis.call('dbsize')}",
  "redis.pcall('set', KEYS[1], 'lost') while #ARGV[1] > 3 do end return 1",
];

export const scriptName = (text: string): string => createHash("sha1").update(text, "latin1").digest("hex");

/**
 * The same scripts as the functions `f0`, `f1` and so on of one library. Each also returns a counter of the library,
 * which shows whether a replica has kept anything from an earlier call. The first one may be called with FCALL_RO.
 */
export const libraryOf = (edition: number): string =>
  `#!lua name=fuzzed\nlocal calls = ${edition}\n` +
  SCRIPTS.map(
    (text, at) => `server.register_function{function_name = 'f${at}', flags = {${at === 0 ? "'no-writes'" : ""}},
  callback = function(KEYS, ARGV) calls = calls + 1 return {calls, (function() ${text} end)()} end}`,
  ).join("\n");
