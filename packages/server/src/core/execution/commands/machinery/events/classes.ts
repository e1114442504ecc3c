/** The classes of keyspace notifications, as the letters of `notify-keyspace-events`. */
export type EventClass = "g" | "$" | "l" | "s" | "h" | "z" | "x" | "e" | "t" | "d" | "m" | "n";

const NAMES = {
  g: ["copy_to", "del", "expire", "move_from", "move_to", "persist", "rename_from", "rename_to", "restore"],
  $: ["append", "incrby", "incrbyfloat", "pfadd", "set", "setbit", "setrange"],
  l: ["linsert", "lpop", "lpush", "lrem", "lset", "ltrim", "rpop", "rpush", "sortstore"],
  s: ["sadd", "sdiffstore", "sinterstore", "spop", "srem", "sunionstore"],
  h: ["hdel", "hexpire", "hexpired", "hincrby", "hincrbyfloat", "hpersist", "hset"],
  z: [
    "georadiusstore",
    "geosearchstore",
    "zadd",
    "zdiffstore",
    "zincr",
    "zinterstore",
    "zpopmax",
    "zpopmin",
    "zrangestore",
    "zrem",
    "zremrangebylex",
    "zremrangebyrank",
    "zremrangebyscore",
    "zunionstore",
  ],
  x: ["expired"],
  e: ["evicted"],
  t: [
    "xadd",
    "xdel",
    "xgroup-create",
    "xgroup-createconsumer",
    "xgroup-delconsumer",
    "xgroup-destroy",
    "xgroup-setid",
    "xsetid",
    "xtrim",
  ],
  d: [
    "bf.add",
    "bf.loadchunk",
    "bf.reserve",
    "json.arrappend",
    "json.arrinsert",
    "json.arrpop",
    "json.arrtrim",
    "json.clear",
    "json.del",
    "json.merge",
    "json.mset",
    "json.numincrby",
    "json.nummultby",
    "json.set",
    "json.strappend",
    "json.toggle",
  ],
  m: ["keymiss"],
  n: ["new"],
} as const;

/** Valkey's names of the events. */
export type EventName = (typeof NAMES)[EventClass][number];

export const CLASS_OF_EVENT = Object.fromEntries(
  Object.entries(NAMES).flatMap(([letter, names]) => names.map((name) => [name, letter])),
) as Readonly<Record<EventName, EventClass>>;

/** The classes that `A` stands for. */
const ALL = "g$lshzxetd";

/** Returns a value of `notify-keyspace-events` as CONFIG GET shows it, or undefined if it is invalid. */
export function normalizeEventSetting(text: string): string | undefined {
  if (!/^[Ag$lshzxeKEtmdn]{0,64}$/.test(text)) return undefined;
  const given = (letters: string): string =>
    Array.from(letters)
      .filter((letter) => text.includes(letter))
      .join("");
  return (text.includes("A") || given(ALL) === ALL ? "A" : given(ALL)) + given("nKEm");
}

/** Returns the letters of the classes that a setting turns on. It is empty unless the setting also has K or E. */
export const eventClassesOf = (setting: string): string =>
  /[KE]/.test(setting) ? setting.replace("A", ALL).replace(/[KE]/g, "") : "";
