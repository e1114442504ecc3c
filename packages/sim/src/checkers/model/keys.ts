import { type Command, type Commands, count, optionOf } from "./keyspace.ts";
import { Failure } from "./replies.ts";

const del: Command = (keys, ...names) =>
  count(names, (name) => {
    const existed = keys.get(name) !== undefined;
    keys.set(name, undefined);
    return existed;
  });

const rename: Command = (keys, from, to) => {
  const value = keys.get(from);
  if (value === undefined) throw new Failure("ERR");
  keys.set(from, undefined);
  keys.set(to, value);
  return "OK";
};

/** Commands on keys of any type. */
export const KEY_COMMANDS: Commands = {
  del,
  unlink: del,
  exists: (keys, ...names) => count(names, (name) => keys.get(name) !== undefined),
  type: (keys, key) => keys.get(key)?.kind ?? "none",
  rename,
  renamenx(keys, from, to) {
    if (keys.get(from) !== undefined && keys.get(to) !== undefined) return 0;
    rename(keys, from, to);
    return 1;
  },
  copy(keys, from, to, ...options) {
    const database = Number(optionOf(options, "db") ?? keys.database);
    if (from === to && database === keys.database) throw new Failure("ERR");
    const value = keys.get(from);
    if (value === undefined || (keys.get(to, database) !== undefined && !options.includes("replace"))) return 0;
    keys.set(to, structuredClone(value), database);
    return 1;
  },
  move(keys, key, database) {
    const value = keys.get(key);
    if (value === undefined || keys.get(key, Number(database)) !== undefined) return 0;
    keys.set(key, value, Number(database));
    keys.set(key, undefined);
    return 1;
  },
  select(keys, database) {
    keys.database = Number(database);
    return "OK";
  },
};
