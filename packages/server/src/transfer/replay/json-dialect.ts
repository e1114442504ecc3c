import { RespError } from "@sherd/client";
import { type Command, type Store, textOf } from "../data/index.ts";
import type { RdbContents } from "../rdb/index.ts";
import { Unsupported } from "./rewrite.ts";

/*
 * The JSON modules log commands instead of their effects, and the same command can have another effect in each.
 * sherd behaves like Redis 8. Where the difference depends on the document, a script makes up for it, because that
 * works in every kind of target.
 */

/** The modules that differ from that of Redis 8. RedisJSON 2 is the module of Redis 6 and 7. */
export const JSON_DIALECTS = ["valkey-json", "redisjson-2"] as const;
export type JsonDialect = (typeof JSON_DIALECTS)[number];

/** All modules store the same type, so the server that wrote the snapshot is the only evidence. */
export function jsonDialectOf(snapshot: RdbContents | undefined): JsonDialect | undefined {
  if (snapshot?.valkeyVersion !== undefined) return "valkey-json";
  return /^[4-7]\./.test(snapshot?.redisVersion ?? "") ? "redisjson-2" : undefined;
}

const DELETE_AND_KEEP_ROOT = `
local key = KEYS[1]
local root, expiry = redis.call('json.type', key), redis.call('pexpiretime', key)
local deleted = redis.call('json.del', key, ARGV[1])
if deleted > 0 and redis.call('pexpiretime', key) == -2 then
  redis.call('json.set', key, '$', (root.ok or root) == 'array' and '[]' or '{}')
  if expiry >= 0 then redis.call('pexpireat', key, string.format('%.0f', expiry)) end
end
return deleted`;

/** valkey-json also clears strings and booleans. JSON.SET can do that only if all matches have the same type. */
const CLEAR_ALL_TYPES = `
local key, path, cleared = KEYS[1], ARGV[1], {string = '""', boolean = 'false'}
local types = redis.call('json.type', key, path)
local value = cleared[types[1]]
for _, other in ipairs(types) do
  if cleared[other] ~= value then
    redis.call('json.clear', key, path)
    return redis.error_reply('ERR the path matches values of several types, so its strings and booleans were not cleared')
  end
end
if value then return redis.call('json.set', key, path, value) end
return redis.call('json.clear', key, path)`;

const ROOT = Buffer.from("$");
const FILTER_AFTER_WILDCARD = /\*(?: *\])?\.?\[ *\?/;

/** Converts a legacy path, for which JSON.TYPE would describe only the first match. */
function toJsonPath(path: Uint8Array = ROOT): Uint8Array {
  const text = textOf(path);
  if (text === "." || text === "$") return ROOT;
  return /^\$[.[]/.test(text) ? path : Buffer.concat([Buffer.from(/^[.[]/.test(text) ? "$" : "$."), path]);
}

function mustMeanTheSameAsInValkey(name: string, words: readonly Uint8Array[]): void {
  const paths = name === "json.mset" ? words.filter((_, at) => at % 3 === 2) : words.slice(2, 3);
  const hasPath = name !== "json.strappend" || words.length > 3;
  if (hasPath && paths.some((path) => FILTER_AFTER_WILDCARD.test(textOf(path))))
    throw new Unsupported("a filter after a wildcard selects other values in valkey-json");
}

/** In JSON.ARRTRIM of valkey-json, a negative index lies before the array, instead of counting from its end. */
function withoutNegativeIndexes(words: readonly Uint8Array[]): Command {
  const [head, start, stop] = [words.slice(0, 3), textOf(words[3]), textOf(words[4])];
  if (Number(stop) < 0) return [...head, "1", "0"];
  return Number(start) < 0 ? [...head, "0", stop] : words;
}

/** Returns a command that has the effect which this valid JSON command had at the source. Throws Unsupported. */
export function fromJsonDialect(dialect: JsonDialect, name: string, words: readonly Uint8Array[]): Command {
  const script = (text: string): Command => ["eval", text, "1", words[1] as Uint8Array, toJsonPath(words[2])];
  if (dialect === "valkey-json") {
    mustMeanTheSameAsInValkey(name, words);
    if (name === "json.arrtrim") return withoutNegativeIndexes(words);
    if (name === "json.clear") return script(CLEAR_ALL_TYPES);
  }
  const deletesChildren = (name === "json.del" || name === "json.forget") && toJsonPath(words[2]) !== ROOT;
  return deletesChildren ? script(DELETE_AND_KEEP_ROOT) : words;
}

/** Returns the key of the document that a command edits, if the command is one of these scripts. */
export const documentOfScript = ([, text, , key]: Command): Command[number] | undefined =>
  text === DELETE_AND_KEEP_ROOT || text === CLEAR_ALL_TYPES ? key : undefined;

const CHECK_PERMISSIONS = `
local may, key = redis.acl_check_cmd, KEYS[1]
return may('json.type', key) and may('json.set', key, '$', '0') and may('json.del', key) and may('json.clear', key)
  and may('pexpiretime', key) and may('pexpireat', key, '1')`;

export const WITHOUT_JSON_SCRIPTS: string =
  "JSON commands are replayed unchanged, so a document that the source has only emptied may be deleted, and JSON.CLEAR may clear less. " +
  "To prevent that, give the target's user +eval +@json +pexpiretime +pexpireat. `sherd copy --verify` compares the target with a running source.";

/** Whether the target's user may run these scripts on a document. The source's clients need not have that permission. */
export async function allowsJsonScripts(store: Store, document: Uint8Array): Promise<boolean> {
  const reply = await store.call(document, ["EVAL", CHECK_PERMISSIONS, "1", document]);
  // ERR comes from a server that lacks one of the commands.
  if (reply instanceof RespError && reply.kind !== "NOPERM" && reply.kind !== "ERR")
    throw store.failure("reading", document, reply);
  return reply === 1;
}
