import { type Command, type Commands, type Keyspace, numberedKeys, optionOf, rangeOf } from "./keyspace.ts";
import { Failure } from "./replies.ts";

function push(list: string[], side: string, elements: readonly string[]): number {
  if (side === "left") return list.unshift(...elements.toReversed());
  return list.push(...elements);
}

const take = (list: string[], side: string, most: number): string[] =>
  side === "left" ? list.splice(0, most) : list.splice(Math.max(0, list.length - most)).reverse();

const pushIfExists = (list: string[], side: string, elements: readonly string[]): number =>
  list.length === 0 ? 0 : push(list, side, elements);

const pop =
  (side: string): Command =>
  (keys, key, most?: string) => {
    const list = keys.open("list", key);
    if (list.length === 0) return null;
    return most === undefined ? (take(list, side, 1)[0] as string) : take(list, side, Number(most));
  };

function popFirst(keys: Keyspace, names: readonly string[], side: string, most: number): [string, string[]] | null {
  const key = names.find((name) => keys.open("list", name).length > 0);
  return key === undefined ? null : [key, take(keys.open("list", key), side, most)];
}

const lmpop: Command = (keys, ...args) => {
  const [names, options] = numberedKeys(args);
  return popFirst(keys, names, options[0] as string, Number(optionOf(options, "count") ?? 1));
};

const lmove: Command = (keys, from, to, fromSide, toSide) => {
  const source = keys.open("list", from);
  if (source.length === 0) return null;
  const target = keys.open("list", to);
  const taken = take(source, fromSide, 1);
  push(target, toSide, taken);
  return taken[0] as string;
};

const indexesOf = (list: readonly string[], element: string): number[] =>
  [...list.keys()].filter((at) => list[at] === element);

/** The blocking commands behave as they do at the moment when their client is served. */
export const LIST_COMMANDS: Commands = {
  lpush: (keys, key, ...elements) => push(keys.open("list", key), "left", elements),
  rpush: (keys, key, ...elements) => push(keys.open("list", key), "right", elements),
  lpushx: (keys, key, ...elements) => pushIfExists(keys.open("list", key), "left", elements),
  rpushx: (keys, key, ...elements) => pushIfExists(keys.open("list", key), "right", elements),
  lpop: pop("left"),
  rpop: pop("right"),
  lmpop,
  lmove,
  rpoplpush: (keys, from, to) => lmove(keys, from, to, "right", "left"),
  blpop: (keys, ...args) => popFirst(keys, args.slice(0, -1), "left", 1)?.flat() ?? null,
  brpop: (keys, ...args) => popFirst(keys, args.slice(0, -1), "right", 1)?.flat() ?? null,
  blmpop: (keys, _timeout, ...args) => lmpop(keys, ...args),
  blmove: lmove,
  llen: (keys, key) => keys.open("list", key).length,
  lindex: (keys, key, index) => keys.open("list", key).at(Number(index)) ?? null,
  lrange(keys, key, start, stop) {
    const list = keys.open("list", key);
    return list.slice(...rangeOf(list.length, start, stop));
  },
  lpos(keys, key, element, ...options) {
    const rank = Number(optionOf(options, "rank") ?? 1);
    return indexesOf(keys.open("list", key), element).at(rank > 0 ? rank - 1 : rank) ?? null;
  },
  lset(keys, key, index, element) {
    const list = keys.open("list", key);
    if (list.at(Number(index)) === undefined) throw new Failure("ERR");
    list.splice(Number(index), 1, element);
    return "OK";
  },
  linsert(keys, key, where, pivot, element) {
    const list = keys.open("list", key);
    if (list.length === 0) return 0;
    if (!list.includes(pivot)) return -1;
    list.splice(list.indexOf(pivot) + (where === "after" ? 1 : 0), 0, element);
    return list.length;
  },
  lrem(keys, key, count, element) {
    const list = keys.open("list", key);
    const found = indexesOf(list, element);
    const most = Number(count);
    const removed = most > 0 ? found.slice(0, most) : found.slice(most);
    for (const at of removed.toReversed()) list.splice(at, 1);
    return removed.length;
  },
  ltrim(keys, key, start, stop) {
    const list = keys.open("list", key);
    keys.set(key, { kind: "list", items: list.slice(...rangeOf(list.length, start, stop)) });
    return "OK";
  },
};
