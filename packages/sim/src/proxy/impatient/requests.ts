import type { Argv } from "../../checkers/model/index.ts";
import type { Random } from "../../world/index.ts";

/** Writes append their names to the logs, which are strings, or push them onto the stack, which is a list. */
export interface Keys {
  /** The first two are in one slot. */
  readonly logs: readonly [string, string, string];
  readonly stack: string;
}

/** A command or a transaction that writes once to each of its keys. See `KeyWrite` for the flags. */
export interface Request {
  readonly kind: string;
  readonly keys: readonly string[];
  readonly isPop?: true;
  readonly needsNotice?: true;
  readonly isUndeclared?: true;
  commands(name: string): readonly Argv[];
}

export const SEPARATOR = ",";
const PIPELINE_MAX = 4;
const SCRIPT = "for _, key in ipairs(KEYS) do redis.call('append', key, ARGV[1]) end return 1";
const UNDECLARED_SCRIPT = "return redis.call(unpack(ARGV))";
/** It needs more lookups than a bounded command has, so the round that it has joined is refused. */
const COSTLY_READ = "for at = 1, 600 do redis.call('exists', KEYS[1]) end return 1";
/** Nobody subscribes to this channel. */
const PUBLISH: Argv = ["publish", "impatient", "message"];

export const keysOf = (name: string): Keys => ({
  logs: [`{left:${name}}a`, `{left:${name}}b`, `{far:${name}}c`],
  stack: `{left:${name}}stack`,
});

export const isStack = (key: string): boolean => key.endsWith("stack");

export const addTo = (key: string): Request => ({
  kind: "single write",
  keys: [key],
  commands: (name) => [isStack(key) ? ["rpush", key, name] : ["append", key, name + SEPARATOR]],
});

/** The script declares only another key of the slot. */
export const addUndeclared = (key: string): Request => ({
  kind: "script with an undeclared key",
  keys: [key],
  isUndeclared: true,
  commands: (name) =>
    addTo(key)
      .commands(name)
      .map((write) => ["eval", UNDECLARED_SCRIPT, "1", `${key}:${name}`, ...write]),
});

export const addInTransaction = (keys: readonly string[]): Request => ({
  kind: "transaction",
  keys,
  commands: (name) => [["multi"], ...keys.flatMap((key) => addTo(key).commands(name)), ["exec"]],
});

function drawRequest(random: Random, { logs, stack }: Keys): Request {
  const [first, second, far] = logs;
  const keys = random.pick([[first], [first, second], [second, first], [far, first]]);
  return random.pick<Request>([
    ...[...logs, stack].map(addTo),
    { kind: "pop", keys: [stack], isPop: true, commands: () => [["rpop", stack]] },
    addInTransaction(keys),
    { kind: "script", keys, commands: (name) => [["eval", SCRIPT, `${keys.length}`, ...keys, name + SEPARATOR]] },
    addUndeclared(first),
  ]);
}

/** Precedes the request with commands that share its round, and write nothing. */
function withOtherCommands(random: Random, request: Request, { logs, stack }: Keys): Request {
  const others = random.pick<readonly Argv[]>([
    [["lrange", stack, "0", "-1"]],
    [["eval_ro", COSTLY_READ, "1", random.pick(logs)]],
    [["ping"]],
    [PUBLISH],
    [["multi"], ["lrange", stack, "0", "-1"], PUBLISH, ["exec"]],
  ]);
  return { ...request, commands: (name) => [...others, ...request.commands(name)] };
}

export function drawPipeline(random: Random, keys: Keys): readonly Request[] {
  if (random.chance(0.1)) {
    const command = ["brpop", keys.stack, random.pick(["0.1", "1"])];
    return [{ kind: "blocking pop", keys: [keys.stack], isPop: true, needsNotice: true, commands: () => [command] }];
  }
  return Array.from({ length: random.chance(0.5) ? 1 : 1 + random.below(PIPELINE_MAX) }, (_, at) => {
    const request = drawRequest(random, keys);
    return at > 0 && random.chance(0.4) ? withOtherCommands(random, request, keys) : request;
  });
}
