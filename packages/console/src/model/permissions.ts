/** Decides which changes are offered. The node still checks every command. */
import { BLOOM_TYPE } from "./bloom.ts";
import { EDITED_BYTES_MAX } from "./forms.ts";
import { JSON_TYPE } from "./json-tree.ts";

const GUARDED = ["watch", "multi", "exec"];

/** The commands that change an element of each type. Without `create`, a key is created by adding an element. */
const NEEDS: Readonly<Record<string, Partial<Record<"add" | "edit" | "remove" | "create", readonly string[]>>>> = {
  string: { add: ["set"], edit: [...GUARDED, "set"] },
  hash: { add: [...GUARDED, "hset"], edit: [...GUARDED, "hsetex"], remove: [...GUARDED, "hdel"] },
  list: { add: ["rpush"], edit: [...GUARDED, "lset"], remove: [...GUARDED, "lset", "lrem"] },
  set: { add: ["sadd"], edit: [...GUARDED, "sadd", "srem"], remove: [...GUARDED, "srem"] },
  zset: { add: [...GUARDED, "zadd"], edit: [...GUARDED, "zadd"], remove: [...GUARDED, "zrem"] },
  stream: { add: ["xadd"], remove: [...GUARDED, "xdel"] },
  [JSON_TYPE]: {
    create: ["json.set"],
    add: [...GUARDED, "json.set", "json.arrappend"],
    edit: [...GUARDED, "json.set"],
    remove: [...GUARDED, "json.del", "json.set"],
  },
  [BLOOM_TYPE]: { create: ["bf.reserve"], add: ["bf.add"] },
};

type Offer = "add" | "edit" | "remove" | "create" | "setTtl" | "deleteKey" | "deleteMatching";
export type Offers = Readonly<Record<Offer, boolean>>;

/** A change that the type does not have is undefined. */
function needsOf(type: string, length: number): Record<Offer, readonly string[] | undefined> {
  const { add, edit, remove, create = add } = NEEDS[type] ?? {};
  return {
    add,
    edit: type === "string" && length > EDITED_BYTES_MAX ? [...GUARDED, "setrange"] : edit,
    remove,
    create: create && [...GUARDED, ...create],
    setTtl: [...GUARDED, "expire"],
    deleteKey: [...GUARDED, "unlink"],
    deleteMatching: ["unlink"],
  };
}

/** `allowed` has the commands that the user may run on the key. */
export function offersOf(allowed: readonly string[], type = "", length = 0): Offers {
  const may = (names?: readonly string[]): boolean => names?.every((name) => allowed.includes(name)) === true;
  return Object.fromEntries(
    Object.entries(needsOf(type, length)).map(([offer, names]) => [offer, may(names)]),
  ) as Offers;
}

/** Says why some of a key's buttons are missing. It returns undefined if none is. */
export function whyNotOffered(allowed: readonly string[], type: string, length: number): string | undefined {
  const { add = [], edit = [], remove = [], setTtl = [], deleteKey = [] } = needsOf(type, length);
  const needed = new Set([...(type === "string" ? [] : add), ...edit, ...remove, ...setTtl, ...deleteKey]);
  const missing = [...needed].filter((name) => !allowed.includes(name));
  if (missing.length === 0) return undefined;
  return `Buttons for changes are hidden, because your user may not run ${missing.join(", ").toUpperCase()} on this key.`;
}
