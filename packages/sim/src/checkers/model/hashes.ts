import { type Commands, count, pairsOf } from "./keyspace.ts";
import { Failure, Unordered } from "./replies.ts";

export const HASH_COMMANDS: Commands = {
  hset(keys, key, ...args) {
    const hash = keys.open("hash", key);
    const before = hash.size;
    for (const [field, value] of pairsOf(args)) hash.set(field, value);
    return hash.size - before;
  },
  hsetnx(keys, key, field, value) {
    const hash = keys.open("hash", key);
    if (hash.has(field)) return 0;
    hash.set(field, value);
    return 1;
  },
  hincrby(keys, key, field, increment) {
    const hash = keys.open("hash", key);
    const sum = Number(hash.get(field) ?? 0) + Number(increment);
    if (Number.isNaN(sum)) throw new Failure("ERR");
    hash.set(field, String(sum));
    return sum;
  },
  hdel(keys, key, ...fields) {
    const hash = keys.open("hash", key);
    return count(fields, (field) => hash.delete(field));
  },
  hget: (keys, key, field) => keys.open("hash", key).get(field) ?? null,
  hmget: (keys, key, ...fields) => fields.map((field) => keys.open("hash", key).get(field) ?? null),
  hexists: (keys, key, field) => Number(keys.open("hash", key).has(field)),
  hstrlen: (keys, key, field) => keys.open("hash", key).get(field)?.length ?? 0,
  hlen: (keys, key) => keys.open("hash", key).size,
  hkeys: (keys, key) => new Unordered([...keys.open("hash", key).keys()].map((field) => [field])),
  hgetall: (keys, key) => new Unordered(keys.open("hash", key)),
};
