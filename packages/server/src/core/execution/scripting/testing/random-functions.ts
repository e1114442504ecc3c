import { RespError, type RespValue } from "@sherd/client/protocol";
import fc from "fast-check";
import { latin1 } from "../../../base/index.ts";

/* Random sequences of FUNCTION and FCALL, and the means to compare their replies with those of Valkey. */

type Argv = readonly string[];

/** Stands for the reply of the server's last FUNCTION DUMP, or of the other server's. */
export const LAST_DUMP = "<last dump>";

const libraryName = fc.constantFrom("a", "b", "A");
const functionName = fc.constantFrom("f", "g", "h", "i", "j");
const key = fc.constantFrom("k1", "k2", "k3", "{k1}x");

const CALLBACKS = [
  "return {keys, args, prefix}",
  "return server.call('incr', keys[1] or 'k1')",
  "return {redis.call('append', args[1] or 'k2', prefix), redis.call('mget', 'k1', 'k2', 'k3')}",
  "return redis.call('mget', 'k1', 'k3')",
  "redis.call('set', 'k3', prefix) error('failed')",
  "return redis.pcall('lpush', keys[1] or 'k1', 'x').err and 1 or redis.call('del', keys[1] or 'k1')",
  "return {redis.call('blpop', 'list', 0), redis.call('xread', 'block', 0, 'streams', 's', '$'), redis.call('wait', 1, 0)}",
  "return KEYS",
  "leaked = 1",
  "return cjson.encode({string.upper(prefix), server == redis, math.floor(1.5)})",
  "redis.register_function('late', function() end)",
  "loading.register_function('late', function() end)",
];
const FLAGS = ["", "'no-writes'", "'NO-WRITES', 'allow-stale'", "'allow-cross-slot-keys', 'allow-oom'"];

const registration = fc
  .tuple(functionName, fc.constantFrom(...CALLBACKS), fc.option(fc.constantFrom(...FLAGS), { freq: 3 }))
  .map(([name, body, flags]) =>
    flags === null
      ? `redis.register_function('${name}', function(keys, args) ${body} end)`
      : `server.register_function{function_name='${name}', description='d', flags={${flags}}, callback=function(keys, args) ${body} end}`,
  );

const FUNCTION = "function() end";
const INVALID_HEADERS = [
  "#!lua",
  "#!js name=x",
  "#! name=x",
  "#!lua name=x name=y",
  "#!lua name=x flags=no-writes",
  "#!lua name=a-b",
  "#!lua name=",
  '#!lua name="x',
  "return 1",
];
const INVALID_REGISTRATIONS = [
  "()",
  "('f')",
  "(1, 2)",
  `({}, ${FUNCTION})`,
  `('f', ${FUNCTION}, 3)`,
  `('a b', ${FUNCTION})`,
  "{}",
  "{function_name='f'}",
  "{function_name={}}",
  "{callback=1}",
  "{description={}}",
  "{other=1}",
  "{flags=1}",
  "{flags={'x'}}",
  "{flags={{}}}",
  "{1}",
  "{[{}]=1}",
  `{callback=${FUNCTION}}`,
];
const INVALID_BODIES = [
  "",
  "x x",
  "x = 1",
  "return math",
  "return redis.call",
  "return nil + 1",
  "redis.x = 1",
  `for i = 1, 2 do redis.register_function("f", ${FUNCTION}) end`,
  ...INVALID_REGISTRATIONS.map((call) => `redis.register_function${call}`),
];
const INVALID_LIBRARIES = [
  "",
  "#!lua name=x",
  ...INVALID_HEADERS.map((header) => `${header}\n`),
  ...INVALID_BODIES.map((body) => `#!lua name=x\n${body}`),
];

/** Each of these has exactly one mistake. */
export const invalidCommands: readonly Argv[] = [
  ...INVALID_LIBRARIES.map((code) => ["function", "load", code]),
  ...[
    "load x y",
    "restore x",
    "restore x y",
    "restore x y z",
    "flush x",
    "flush x y",
    "list x",
    "list libraryname",
  ].map((rest) => ["function", ...rest.split(" ")]),
];

const library = fc
  .tuple(
    libraryName,
    fc.nat(9),
    fc.uniqueArray(registration, { minLength: 1, maxLength: 3, selector: (line) => /'\w'/.exec(line)?.[0] }),
  )
  .map(
    ([name, edition, lines]) => `#!lua name=${name}\nlocal prefix, loading = 'v${edition}', redis\n${lines.join("\n")}`,
  );

const call = fc
  .tuple(
    fc.constantFrom("fcall", "fcall", "fcall_ro"),
    functionName,
    fc.boolean(),
    fc.array(key, { maxLength: 2 }),
    key,
  )
  .map(([command, name, isUpper, keys, arg]) => [
    command,
    isUpper ? name.toUpperCase() : name,
    `${keys.length}`,
    ...keys,
    arg,
  ]);

const command: fc.Arbitrary<Argv> = fc.oneof(
  { weight: 12, arbitrary: call },
  { weight: 4, arbitrary: library.map((code) => ["function", "load", "replace", code]) },
  { weight: 2, arbitrary: library.map((code) => ["function", "load", code]) },
  { weight: 1, arbitrary: libraryName.map((name) => ["function", "delete", name]) },
  {
    weight: 2,
    arbitrary: fc.constantFrom("append", "replace", "flush").map((how) => ["function", "restore", LAST_DUMP, how]),
  },
  {
    weight: 4,
    arbitrary: fc
      .constantFrom("dump", "dump", "stats", "list", "list withcode", "list libraryname A*", "flush")
      .map((rest) => ["function", ...rest.split(" ")]),
  },
);

/** A sequence starts with a dump, so that LAST_DUMP always has a value. */
export const functionSequences: fc.Arbitrary<readonly Argv[]> = fc
  .array(command, { minLength: 20, maxLength: 60 })
  .map((commands) => [
    ["function", "flush"],
    ["eval", "redis.call('del', 'k1', 'k2', 'k3', '{k1}x')", "0"],
    ["function", "dump"],
    ...commands,
  ]);

/** A RESP2 reply as a client library returns it, with strings for bulks and "-" before an error. */
export type Plain = string | number | null | readonly Plain[];

export function plain(value: RespValue): Plain {
  if (value instanceof RespError) return `-${value.message}`;
  if (value instanceof Uint8Array) return latin1(value);
  return Array.isArray(value) ? value.map(plain) : (value as Plain);
}

const byText = (left: Plain, right: Plain): number => JSON.stringify(left).localeCompare(JSON.stringify(right));

/**
 * Removes what may differ from Valkey: the order of libraries and functions, which of several conflicts is reported,
 * the bytes of a dump, and the name of the function, which Valkey 9.1 leaves out of an error.
 */
export function comparable([name, subcommand]: Argv, reply: Plain): Plain {
  if (typeof reply === "string" && reply.startsWith("-")) {
    return reply
      .replace(/ script: \w+, on /, " script: on ")
      .replace(/(Function|Library) \w+ already exists/, "$1 exists");
  }
  if (name !== "function") return reply;
  if (subcommand === "dump") return "a dump";
  if (subcommand !== "list") return reply;
  const libraries = reply as readonly (readonly Plain[])[];
  return libraries
    .map((fields) => fields.map((one) => (Array.isArray(one) ? one.toSorted(byText) : one)))
    .toSorted(byText);
}
