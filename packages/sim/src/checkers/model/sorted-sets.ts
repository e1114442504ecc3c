import {
  type Command,
  type Commands,
  count,
  type Keyspace,
  numberedKeys,
  optionOf,
  pairsOf,
  rangeOf,
} from "./keyspace.ts";

type Scores = Map<string, number>;
type Entry = readonly [member: string, score: number];

/** By score, then by member. */
const sorted = (scores: Scores): Entry[] =>
  [...scores].sort(([one, oneScore], [other, otherScore]) => oneScore - otherScore || (one < other ? -1 : 1));

const withScores = (entries: readonly Entry[]): string[] => entries.flatMap(([member, score]) => [member, `${score}`]);

const scoreOf = (scores: Scores, member: string): string | null => scores.get(member)?.toString() ?? null;

const boundOf = (text: string): number => Number(text.replace("(", "").replace("inf", "Infinity"));

/** A bound that begins with "(" is exclusive. */
const byScore = (scores: Scores, min: string, max: string): Entry[] =>
  sorted(scores)
    .filter(([, score]) => (min.startsWith("(") ? score > boundOf(min) : score >= boundOf(min)))
    .filter(([, score]) => (max.startsWith("(") ? score < boundOf(max) : score <= boundOf(max)));

/** `start stop [BYSCORE] [REV] [LIMIT offset count]`, as ZRANGE takes it. */
function range(scores: Scores, start: string, stop: string, options: readonly string[] = []): Entry[] {
  const isReversed = options.includes("rev");
  if (!options.includes("byscore")) {
    const all = isReversed ? sorted(scores).reverse() : sorted(scores);
    return all.slice(...rangeOf(all.length, start, stop));
  }
  const found = isReversed ? byScore(scores, stop, start).reverse() : byScore(scores, start, stop);
  if (!options.includes("limit")) return found;
  const [offset, most] = options.slice(options.indexOf("limit") + 1).map(Number);
  return found.slice(offset).slice(0, most);
}

function remove(scores: Scores, entries: readonly Entry[]): readonly Entry[] {
  for (const [member] of entries) scores.delete(member);
  return entries;
}

const take = (scores: Scores, end: string, most: number): readonly Entry[] =>
  remove(scores, (end === "min" ? sorted(scores) : sorted(scores).reverse()).slice(0, most));

const firstWithMembers = (keys: Keyspace, names: readonly string[]): string | undefined =>
  names.find((name) => keys.open("zset", name).size > 0);

const blockingPop =
  (end: string): Command =>
  (keys, ...args) => {
    const key = firstWithMembers(keys, args.slice(0, -1));
    return key === undefined ? null : [key, ...withScores(take(keys.open("zset", key), end, 1))];
  };

const zmpop: Command = (keys, ...args) => {
  const [names, options] = numberedKeys(args);
  const key = firstWithMembers(keys, names);
  if (key === undefined) return null;
  const taken = take(keys.open("zset", key), options[0] as string, Number(optionOf(options, "count") ?? 1));
  return [key, taken.map((entry) => withScores([entry]))];
};

function rank(entries: readonly Entry[], member: string): number | null {
  const at = entries.findIndex(([other]) => other === member);
  return at < 0 ? null : at;
}

/** A plain set may be a source too: its members have the score 1. */
function sourceOf(keys: Keyspace, key: string): Scores {
  const value = keys.get(key);
  return value?.kind === "set" ? new Map([...value.items].map((member) => [member, 1])) : keys.open("zset", key);
}

function aggregate(how: string | undefined, scores: readonly number[]): number {
  if (how === "min") return Math.min(...scores);
  return how === "max" ? Math.max(...scores) : scores.reduce((sum, score) => sum + score);
}

/** `keeps` is told for each source whether it has the member. */
const store =
  (keeps: (isIn: readonly boolean[]) => boolean): Command =>
  (keys, target, ...args) => {
    const [names, options] = numberedKeys(args);
    const sources = names.map((name) => sourceOf(keys, name));
    const weights = options.includes("weights") ? options.slice(options.indexOf("weights") + 1) : [];
    const items: Scores = new Map();
    for (const member of new Set(sources.flatMap((source) => [...source.keys()]))) {
      if (!keeps(sources.map((source) => source.has(member)))) continue;
      const scores = sources.flatMap((source, at) => {
        const score = source.get(member);
        return score === undefined ? [] : [score * Number(weights[at] ?? 1)];
      });
      items.set(member, aggregate(optionOf(options, "aggregate"), scores));
    }
    keys.set(target, { kind: "zset", items });
    return items.size;
  };

const ZADD_OPTIONS = ["nx", "xx", "gt", "lt", "ch"];

/** The blocking commands are those of a client whose turn has come. */
export const SORTED_SET_COMMANDS: Commands = {
  zadd(keys, key, ...args) {
    const scores = keys.open("zset", key);
    const options = args.filter((arg) => ZADD_OPTIONS.includes(arg));
    return count(pairsOf(args.slice(options.length)), ([text, member]) => {
      const [before, score] = [scores.get(member), Number(text)];
      if (options.includes(before === undefined ? "xx" : "nx")) return false;
      if (before !== undefined && options.includes(score > before ? "lt" : "gt")) return false;
      scores.set(member, score);
      return before === undefined || (options.includes("ch") && score !== before);
    });
  },
  zincrby(keys, key, increment, member) {
    const scores = keys.open("zset", key);
    scores.set(member, (scores.get(member) ?? 0) + Number(increment));
    return scoreOf(scores, member);
  },
  zrem(keys, key, ...members) {
    const scores = keys.open("zset", key);
    return count(members, (member) => scores.delete(member));
  },
  zremrangebyrank(keys, key, start, stop) {
    const scores = keys.open("zset", key);
    return remove(scores, range(scores, start, stop)).length;
  },
  zremrangebyscore(keys, key, min, max) {
    const scores = keys.open("zset", key);
    return remove(scores, byScore(scores, min, max)).length;
  },
  zpopmin: (keys, key, most = "1") => withScores(take(keys.open("zset", key), "min", Number(most))),
  zpopmax: (keys, key, most = "1") => withScores(take(keys.open("zset", key), "max", Number(most))),
  zmpop,
  bzpopmin: blockingPop("min"),
  bzpopmax: blockingPop("max"),
  bzmpop: (keys, _timeout, ...args) => zmpop(keys, ...args),
  zcard: (keys, key) => keys.open("zset", key).size,
  zcount: (keys, key, min, max) => byScore(keys.open("zset", key), min, max).length,
  zscore: (keys, key, member) => scoreOf(keys.open("zset", key), member),
  zmscore: (keys, key, ...members) => members.map((member) => scoreOf(keys.open("zset", key), member)),
  zrank: (keys, key, member) => rank(sorted(keys.open("zset", key)), member),
  zrevrank: (keys, key, member) => rank(sorted(keys.open("zset", key)).reverse(), member),
  zrange(keys, key, start, stop, ...options) {
    const entries = range(keys.open("zset", key), start, stop, options);
    return options.includes("withscores") ? withScores(entries) : entries.map(([member]) => member);
  },
  zrangestore(keys, target, key, start, stop, ...options) {
    const items = new Map(range(keys.open("zset", key), start, stop, options));
    keys.set(target, { kind: "zset", items });
    return items.size;
  },
  zunionstore: store(() => true),
  zinterstore: store((isIn) => isIn.every(Boolean)),
  zdiffstore: store(([first, ...others]) => first === true && !others.some(Boolean)),
};
