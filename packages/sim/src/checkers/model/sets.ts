import { type Command, type Commands, count, type Keyspace, numberedKeys } from "./keyspace.ts";
import { Unordered } from "./replies.ts";

type Combine = (sets: readonly ReadonlySet<string>[]) => string[];

const union: Combine = (sets) => [...new Set(sets.flatMap((set) => [...set]))];
const intersection: Combine = ([first = [], ...others]) =>
  [...first].filter((member) => others.every((set) => set.has(member)));
const difference: Combine = ([first = [], ...others]) =>
  [...first].filter((member) => !others.some((set) => set.has(member)));

const combined = (keys: Keyspace, combine: Combine, names: readonly string[]): string[] =>
  combine(names.map((name) => keys.open("set", name)));

const read =
  (combine: Combine): Command =>
  (keys, ...names) =>
    new Unordered(combined(keys, combine, names).map((member) => [member]));

const store =
  (combine: Combine): Command =>
  (keys, target, ...names) => {
    const items = new Set(combined(keys, combine, names));
    keys.set(target, { kind: "set", items });
    return items.size;
  };

export const SET_COMMANDS: Commands = {
  sadd(keys, key, ...members) {
    const set = keys.open("set", key);
    const before = set.size;
    for (const member of members) set.add(member);
    return set.size - before;
  },
  srem(keys, key, ...members) {
    const set = keys.open("set", key);
    return count(members, (member) => set.delete(member));
  },
  smove(keys, from, to, member) {
    if (keys.get(from) === undefined) return 0;
    const [source, target] = [keys.open("set", from), keys.open("set", to)];
    if (!source.delete(member)) return 0;
    target.add(member);
    return 1;
  },
  scard: (keys, key) => keys.open("set", key).size,
  sismember: (keys, key, member) => Number(keys.open("set", key).has(member)),
  smismember: (keys, key, ...members) => members.map((member) => Number(keys.open("set", key).has(member))),
  smembers: read(union),
  sunion: read(union),
  sinter: read(intersection),
  sdiff: read(difference),
  sintercard: (keys, ...args) => combined(keys, intersection, numberedKeys(args)[0]).length,
  sunionstore: store(union),
  sinterstore: store(intersection),
  sdiffstore: store(difference),
};
