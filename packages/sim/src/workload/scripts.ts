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
