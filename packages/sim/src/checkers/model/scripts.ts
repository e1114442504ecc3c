import { createHash } from "node:crypto";
import { type Expected, Failure, type Unordered } from "./replies.ts";

/** What a script can do: `call` throws the `Failure` that `pcall` returns. */
interface Redis {
  readonly call: (...argv: string[]) => Expected;
  readonly pcall: (...argv: string[]) => Expected;
}

/** A script in Lua, and the same in TypeScript. `run` is given the keys, followed by the arguments. */
export interface Script {
  readonly lua: string;
  readonly sha: string;
  readonly run: (redis: Redis, ...args: string[]) => Expected;
}

const script = (lua: string, run: Script["run"]): Script => ({
  lua,
  sha: createHash("sha1").update(lua).digest("hex"),
  run,
});

/** Runs commands, each given as `call` or `pcall`, its argument count, and its arguments. */
const sequence = script(
  `local replies, at = {}, 1
  while ARGV[at] do
    local last = at + 1 + ARGV[at + 1]
    replies[#replies + 1] = redis[ARGV[at]](unpack(ARGV, at + 2, last))
    at = last + 1
  end
  return replies`,
  (redis, _key, ...args) => {
    const replies: Expected[] = [];
    while (args.length > 0) {
      const [how, length] = args.splice(0, 2);
      replies.push(redis[how as keyof Redis](...args.splice(0, Number(length))));
    }
    return replies;
  },
);

/** Adds numbered members, `batch` of them with each call, so that a short request makes a large collection. */
const fill = script(
  `local command, first, last, batch = ARGV[1], tonumber(ARGV[2]), tonumber(ARGV[3]), tonumber(ARGV[6])
  local padding, reply = string.rep('_', ARGV[4])
  for from = first, last, batch do
    local args = {}
    for number = from, math.min(last, from + batch - 1) do
      if command == 'zadd' then args[#args + 1] = number % ARGV[5] end
      args[#args + 1] = padding .. 'm' .. number
      if command == 'hset' then args[#args + 1] = number end
    end
    reply = redis.call(command, KEYS[1], unpack(args))
  end
  return reply`,
  ({ call }, key, command, first, last, padding, scores, batch) => {
    let reply: Expected = null;
    for (let from = Number(first); from <= Number(last); from += Number(batch)) {
      const args: string[] = [];
      for (let number = from; number <= Math.min(Number(last), from + Number(batch) - 1); number += 1) {
        if (command === "zadd") args.push(`${number % Number(scores)}`);
        args.push(`${"_".repeat(Number(padding))}m${number}`);
        if (command === "hset") args.push(`${number}`);
      }
      reply = call(command, key, ...args);
    }
    return reply;
  },
);

/** Moves the elements beyond a length to another list. If that has the wrong type, the trim stays. */
const overflow = script(
  `local extra = redis.call('lrange', KEYS[1], ARGV[1], -1)
  if #extra == 0 then return 0 end
  redis.call('ltrim', KEYS[1], 0, -#extra - 1)
  return redis.call('lpush', KEYS[2], unpack(extra))`,
  ({ call }, from, to, length) => {
    const extra = call("lrange", from, length, "-1") as string[];
    if (extra.length === 0) return 0;
    call("ltrim", from, "0", `${-extra.length - 1}`);
    return call("lpush", to, ...extra);
  },
);

/** Moves a field to another hash. A missing field is created, and then the script fails. */
const transfer = script(
  `local value = redis.call('hget', KEYS[1], ARGV[1])
  if not value then
    redis.call('hset', KEYS[1], ARGV[1], 'missing')
    error('no such field')
  end
  redis.call('hdel', KEYS[1], ARGV[1])
  return {value, redis.call('hset', KEYS[2], ARGV[1], value)}`,
  ({ call }, from, to, field) => {
    const value = call("hget", from, field) as string | null;
    if (value === null) {
      call("hset", from, field, "missing");
      throw new Failure("ERR");
    }
    call("hdel", from, field);
    return [value, call("hset", to, field, value)];
  },
);

/** Moves members up to a score to a list, as job queues do. A member stays if the push fails. */
const promote = script(
  `local moved = 0
  for _, member in ipairs(redis.call('zrange', KEYS[1], '-inf', ARGV[1], 'byscore', 'limit', 0, ARGV[2])) do
    if type(redis.pcall('rpush', KEYS[2], member)) == 'number' then moved = moved + redis.call('zrem', KEYS[1], member) end
  end
  return moved`,
  ({ call, pcall }, from, to, score, most) => {
    let moved = 0;
    for (const member of call("zrange", from, "-inf", score, "byscore", "limit", "0", most) as string[]) {
      if (typeof pcall("rpush", to, member) === "number") moved += call("zrem", from, member) as number;
    }
    return moved;
  },
);

/** Pops random members and adds them again, so the outcome does not depend on which they are. */
const popAndReturn = script(
  `local popped = redis.call('spop', KEYS[1], ARGV[1])
  if #popped == 0 then return {0, 0} end
  return {redis.call('scard', KEYS[1]), redis.call('sadd', KEYS[1], unpack(popped))}`,
  ({ call }, key, most) => {
    const size = call("scard", key) as number;
    const popped = Math.min(size, Number(most));
    return [size - popped, popped];
  },
);

/** Counts the distinct fields that a whole HSCAN returns. */
const countByScan = script(
  `local cursor, seen, fields = '0', {}, 0
  repeat
    local found = redis.call('hscan', KEYS[1], cursor, 'count', ARGV[1])
    cursor = found[1]
    for at = 1, #found[2], 2 do
      if not seen[found[2][at]] then fields = fields + 1 end
      seen[found[2][at]] = true
    end
  until cursor == '0'
  return fields`,
  ({ call }, key) => (call("hkeys", key) as Unordered).groups.length,
);

type Name = "sequence" | "fill" | "overflow" | "transfer" | "promote" | "popAndReturn" | "countByScan";

export const SCRIPTS: Readonly<Record<Name, Script>> = {
  sequence,
  fill,
  overflow,
  transfer,
  promote,
  popAndReturn,
  countByScan,
};
