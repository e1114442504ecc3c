/** The values and the words that the examples of the commands refer to. */
import type { RespValue } from "@sherd/client";
import { SCRIPTS, SETUP, VALUES } from "@sherd/sim/examples";
import { commandOf, scattered, times } from "./case.ts";
import type { Command } from "./channels.ts";
import { type System, Valkey } from "./systems.ts";

export type Size = "small" | "large";
export type Words = Readonly<Record<string, string | Uint8Array>>;

const LARGE_ELEMENTS = 5_000;
const LARGE_STRING_BYTES = 500_000;
const ELEMENTS_PER_COMMAND = 1_000;

export const memberAt = (at: number): string => `member:${scattered(at)}`;
/** Returns a text that hardly repeats itself. */
export const textOf = (bytes: number, seed = 0): string =>
  times(Math.ceil(bytes / 5), (at) => scattered(scattered(seed + at)).toString(36))
    .join(" ")
    .slice(0, bytes);
const degreesAt = (at: number): string => (0.8 + (scattered(scattered(at)) % 40_000) / 100_000).toFixed(5);

export type Adder = "HSET" | "LPUSH" | "SADD" | "ZADD" | "GEOADD" | "PFADD" | "BF.MADD";

/** The arguments with which each command adds one element. */
const ELEMENTS: Readonly<Record<Adder, (at: number) => string[]>> = {
  HSET: (at) => [memberAt(at), `value ${at}`],
  LPUSH: (at) => [`${scattered(at)}`],
  SADD: (at) => [memberAt(at)],
  ZADD: (at) => [`${10 + (scattered(at + 7) % 1_000_000)}`, memberAt(at)],
  GEOADD: (at) => [degreesAt(2 * at), degreesAt(2 * at + 1), memberAt(at)],
  PFADD: (at) => [memberAt(at)],
  "BF.MADD": (at) => [memberAt(at)],
};

/** Returns the commands that add `count` elements, which is a multiple of 1,000. */
export const filling = (name: Adder, key: string, count: number = LARGE_ELEMENTS, from = 0): Command[] =>
  times(count / ELEMENTS_PER_COMMAND, (part) => [
    name,
    key,
    ...times(ELEMENTS_PER_COMMAND, (at) => ELEMENTS[name](from + part * ELEMENTS_PER_COMMAND + at)).flat(),
  ]);

const entries = (key: string): Command[] =>
  times(LARGE_ELEMENTS, (at) => commandOf(`XADD ${key} 2-${at + 2} sensor ${at % 100} status ok`));
const numbers = (): string[] => times(LARGE_ELEMENTS, (at) => `${scattered(at)}`);

/** The commands that make a small value large, by the names of `VALUES`. */
export const GROWTH: Readonly<Record<string, (key: string) => Command[]>> = {
  string: (key) => [["APPEND", key, textOf(LARGE_STRING_BYTES)]],
  hash: (key) => filling("HSET", key),
  list: (key) => filling("LPUSH", key),
  set: (key) => filling("SADD", key),
  zset: (key) => filling("ZADD", key),
  geo: (key) => filling("GEOADD", key),
  hll: (key) => filling("PFADD", key),
  bloom: (key) => filling("BF.MADD", key),
  json: (key) => [commandOf(`JSON.ARRINSERT ${key} $.a 0`, ...numbers())],
  stream: entries,
  group: (key) => [...entries(key), commandOf(`XREADGROUP GROUP g c COUNT ${LARGE_ELEMENTS / 2} STREAMS ${key} >`)],
};

/** The key from which the values of this kind and size are copied. */
export const originalOf = (kind: string, size: Size): string => `original:${size}:${kind}`;

export const isUnknownCommand = (error: unknown): boolean => /unknown (sub)?command/i.test(String(error));

/** Creates the originals and all else that the examples need, except for what Valkey has no commands for. */
export async function createOriginals(system: System): Promise<Words> {
  const tolerate = (error: unknown): undefined => {
    if (!(system instanceof Valkey && isUnknownCommand(error))) throw error;
  };
  await system.send([commandOf("FUNCTION FLUSH"), commandOf("SET plain x")]);
  await system.send(SETUP).catch(tolerate);
  for (const [kind, lines] of Object.entries(VALUES)) {
    const creating = (size: Size): Command[] =>
      lines.map((line) => commandOf(line.replace("$key", originalOf(kind, size))));
    const growing = GROWTH[kind]?.(originalOf(kind, "large")) ?? [];
    await system.send([...creating("small"), ...creating("large"), ...growing]).catch(tolerate);
  }
  const ask = async (command: Command): Promise<Uint8Array> => {
    const reply = await system.ask(command).catch(tolerate);
    return Buffer.from(((Array.isArray(reply) ? (reply as RespValue[]).at(-1) : reply) ?? "") as Uint8Array);
  };
  return {
    ...SCRIPTS,
    $writeSha: await ask(["SCRIPT", "LOAD", SCRIPTS.$write]),
    $readSha: await ask(["SCRIPT", "LOAD", SCRIPTS.$read]),
    $dump: await ask(commandOf("DUMP plain")),
    $mdump: await ask(commandOf("SHERD.MDUMP plain")),
    $chunk: await ask(commandOf("BF.SCANDUMP filter 0")),
  };
}
