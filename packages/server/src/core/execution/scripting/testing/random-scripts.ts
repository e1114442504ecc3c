import fc from "fast-check";
import { type Command, counters, keys, strings } from "../../commands/testing/random-commands.ts";
import { hashes } from "../../commands/testing/random-values.ts";

/** Returns a Lua string literal for arbitrary bytes. */
const quotedText = (text: string): string =>
  `"${Array.from(text, (character) => `\\${String(character.charCodeAt(0)).padStart(3, "0")}`).join("")}"`;

const number = fc.oneof(
  fc.integer({ min: -20, max: 20 }).map(String),
  fc.constantFrom("0.1", "1e15", "1e100", "2^53", "2^31", "-0.5", "123456789012", "3.9999", "1/3", "1e-7", "2^63"),
);
const letters = fc
  .string({ unit: fc.constantFrom("a", "b", "1", " ", "-", ".", "\n", '"'), maxLength: 8 })
  .map(quotedText);
const text = fc.oneof(
  letters,
  fc.uint8Array({ maxLength: 6 }).map((bytes) => quotedText(String.fromCharCode(...bytes))),
);
const pattern = fc.constantFrom("a+", "%d", "[^a]", "(.)(.)", "^%s*(.-)%s*$", ".-b", "%w+", "a?b", "()", "[a-", "%");

const binary = (parts: fc.Arbitrary<string>, operators: readonly string[]): fc.Arbitrary<string> =>
  fc
    .tuple(parts, fc.constantFrom(...operators), parts)
    .map(([left, operator, right]) => `(${left} ${operator} ${right})`);
const call = (name: string, ...parts: readonly fc.Arbitrary<string>[]): fc.Arbitrary<string> =>
  fc.tuple(...parts).map((given) => `${name}(${given.join(", ")})`);

const { value } = fc.letrec<{ value: string }>((tie) => ({
  value: fc.oneof(
    { maxDepth: 4 },
    number,
    text,
    fc.constantFrom("true", "false", "nil", "KEYS[1]", "ARGV[1]", "ARGV[2]", "#ARGV", "{}"),
    binary(tie("value"), ["+", "-", "*", "/", "%", "^", "..", "==", "<", "and", "or"]),
    fc.array(tie("value"), { maxLength: 3 }).map((items) => `{${items.join(", ")}}`),
    fc.tuple(fc.constantFrom("a", "b", "ok", "err"), tie("value")).map(([name, item]) => `{${name} = ${item}}`),
    call("tostring", tie("value")),
    call("tonumber", tie("value")),
    call("type", tie("value")),
    call("#tostring", text),
    call("math.floor", tie("value")),
    call("string.format", fc.constantFrom('"%d"', '"%5.2f"', '"%s"', '"%q"', '"%x"', '"%g"'), tie("value")),
    call("string.rep", text, fc.constantFrom("0", "3", "40")),
    call("string.sub", text, number, number),
    call("string.match", text, pattern.map(quotedText)),
    call("string.gsub", text, pattern.map(quotedText), text),
    call("cjson.encode", tie("value")),
    call(
      "cjson.decode",
      fc.json({ maxDepth: 2 }).map((json) => quotedText(Buffer.from(json).toString("latin1"))),
    ),
    call("cmsgpack.pack", tie("value")),
    call("bit.bxor", number, number),
    call("redis.sha1hex", text),
    call("unpack", tie("value")),
    call("redis.status_reply", letters),
    call("redis.error_reply", letters),
  ),
}));

/** These commands return the fields of a hash in a different order than Redis does. */
const IN_ANY_ORDER = new Set(["hgetall", "hkeys", "hvals", "hrandfield", "hscan"]);
const compared = hashes.filter(([name]) => !IN_ANY_ORDER.has(name as string));
const command = fc.oneof(strings, counters, keys, compared).map((words: Command) => words.map(quotedText).join(", "));

const statement = fc.oneof(
  value.map((given) => `r[#r + 1] = ${given}`),
  { weight: 3, arbitrary: command.map((words) => `r[#r + 1] = redis.pcall(${words})`) },
  { weight: 2, arbitrary: command.map((words) => `r[#r + 1] = {pcall(redis.call, ${words})}`) },
  value.map((given) => `r[#r + 1] = {pcall(function() return ${given} end)}`),
  fc.constant("redis.setresp(3)"),
  value.map((given) => `for i, v in ipairs({${given}}) do r[#r + 1] = v end`),
);

/** Random programs of a few statements. The errors that Lua raises are compared too. */
export const randomScripts: fc.Arbitrary<string> = fc
  .array(statement, { minLength: 1, maxLength: 8 })
  .map((lines) => `local r = {}\n${lines.join("\n")}\nreturn r`);
