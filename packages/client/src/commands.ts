import { sendToAnyNode } from "./any-node.ts";
import { type Key, slotOf, textOf } from "./arguments.ts";
import { BlockingCommands } from "./blocking.ts";
import { type CommandArgument, commandArgs } from "./command-arguments.ts";
import { Deadline } from "./deadline.ts";
import { countedKeys, type KeyCount, keyCountIn } from "./key-counts.ts";
import { OptionNames } from "./options.ts";
import { RespError, RespMap, RespPush, type RespValue } from "./protocol/index.ts";
import type { CallOptions, Requests } from "./requests.ts";
import type { Args } from "./routing/index.ts";
import { STREAM_READS, streamsOf, withoutBlock } from "./stream-reads.ts";

/** Options of `Client.command`. */
export interface CommandOptions extends CallOptions {
  /** If true, bulk strings in the reply are returned as bytes. By default they are decoded as UTF-8. */
  readonly bytes?: boolean;
}

const COMMAND_OPTIONS = new OptionNames<CommandOptions>("CommandOptions", {
  bytes: true,
  timeoutMs: true,
  signal: true,
});

/** What the server's reply to COMMAND says about one command. */
interface CommandInfo {
  readonly flags: ReadonlySet<string>;
  /** Position of the first key, where the command name is 0. It is 0 if there is no key or its position varies. */
  readonly firstKey: number;
  /** Position of the last key. A negative one counts from the end. */
  readonly lastKey: number;
  readonly keyStep: number;
  readonly keyCount: KeyCount | undefined;
}

/**
 * The commands that change the state of a connection, each with the advice for its error message. They are rejected
 * because calls share connections.
 */
const CONNECTION_STATE_COMMANDS: ReadonlyMap<string, string> = new Map([
  ...["MULTI", "EXEC", "DISCARD", "WATCH", "UNWATCH"].map((name) => [name, "use transaction()"] as const),
  ...["SUBSCRIBE", "PSUBSCRIBE", "SSUBSCRIBE", "UNSUBSCRIBE", "PUNSUBSCRIBE", "SUNSUBSCRIBE", "MONITOR"].map(
    (name) => [name, "use subscribe(), or a RespConnection"] as const,
  ),
  ...["AUTH", "HELLO", "SELECT", "RESET", "QUIT", "READONLY", "READWRITE", "ASKING", "CLIENT"].map(
    (name) => [name, "use a RespConnection"] as const,
  ),
]);
/** Keyless commands that cover all shards. */
const CLUSTER_WIDE_COMMANDS: ReadonlySet<string> = new Set([
  "DBSIZE",
  "FLUSHALL",
  "FLUSHDB",
  "KEYS",
  "RANDOMKEY",
  "SCAN",
]);

/** These commands name further keys, or patterns of keys, after one of `KEY_OPTIONS`. */
const COMMANDS_WITH_KEY_OPTIONS: ReadonlySet<string> = new Set(["SORT", "SORT_RO", "GEORADIUS", "GEORADIUSBYMEMBER"]);
const KEY_OPTIONS = /^(?:BY|GET|STORE|STOREDIST)$/i;

const mayBlock = (name: string, { flags }: CommandInfo, args: Args): boolean =>
  flags.has("blocking") && (!STREAM_READS.has(name) || withoutBlock(args) !== undefined);

/**
 * Implements `Client.command`. To route a command, it needs the command's key positions and flags, which it fetches
 * from the server once, with COMMAND.
 */
export class CommandTable {
  readonly #requests: Requests;
  readonly #blocking: BlockingCommands;
  #infos: ReadonlyMap<string, CommandInfo> | undefined;
  /** The request for `#infos`, which all calls share. */
  #loading: Promise<ReadonlyMap<string, CommandInfo>> | undefined;

  constructor(requests: Requests) {
    this.#requests = requests;
    this.#blocking = new BlockingCommands(requests.router, requests.timeoutMs);
  }

  async run(
    given: readonly CommandArgument[],
    options: CommandOptions | undefined,
    names: OptionNames<CallOptions> = COMMAND_OPTIONS,
  ): Promise<RespValue> {
    names.check(options);
    const args = commandArgs(given, this.#requests.strict);
    const name = textOf(args[0]).toUpperCase();
    const alternative = CONNECTION_STATE_COMMANDS.get(name);
    if (alternative !== undefined)
      throw new TypeError(`${name} changes the state of a connection, but calls share connections; ${alternative}.`);
    const sent = await this.#requests.router.runMultiStep(() => this.#send(name, args, options ?? {}));
    // A blocking command runs outside `runMultiStep`, so that `close` does not wait for it.
    const reply = typeof sent === "function" ? await sent() : sent;
    return options?.bytes === true ? reply : decodeStrings(reply);
  }

  /** Sends the command and returns its reply. For a blocking command, returns a function that sends it instead. */
  async #send(name: string, args: Args, options: CallOptions): Promise<RespValue | (() => Promise<RespValue>)> {
    const startedMs = performance.now();
    const remaining = (): CallOptions => {
      const { timeoutMs, signal } = options;
      return { timeoutMs: timeoutMs && Math.max(0, startedMs + timeoutMs - performance.now()), signal };
    };
    const info = await this.#infoOf(name, args, options);
    const isReadOnly = info?.flags.has("readonly") ?? false;
    const keys = info === undefined || info.flags.has("pubsub") ? [] : await this.#keysOf(info, args, remaining());
    const [key] = keys;
    if (key !== undefined && info !== undefined && mayBlock(name, info, args)) {
      const keysOf = (other: Args): Promise<readonly Key[]> => this.#keysOf(info, other, {});
      return () => this.#blocking.run({ args, keys, writes: !isReadOnly, keysOf }, remaining());
    }
    if (key !== undefined) {
      const slot = slotOf(key);
      const spansSlots = COMMANDS_WITH_KEY_OPTIONS.has(name)
        ? args.slice(2).some((arg) => KEY_OPTIONS.test(textOf(arg)))
        : keys.some((other) => slotOf(other) !== slot);
      return this.#requests.run({ key, args, writes: !isReadOnly, spansSlots }, (reply) => reply, remaining());
    }
    return sendToAnyNode(
      this.#requests,
      { args, retrySafe: isReadOnly, wholeCluster: CLUSTER_WIDE_COMMANDS.has(name) },
      remaining(),
    );
  }

  async #infoOf(name: string, args: Args, options: CallOptions): Promise<CommandInfo | undefined> {
    const infos = await (this.#infos ?? this.#waitForInfos(options));
    this.#infos = infos;
    return infos.get(`${name}|${textOf(args[1]).toUpperCase()}`) ?? infos.get(name);
  }

  /** A call's timeout or signal ends only that call's wait, because other calls may be waiting too. */
  async #waitForInfos(options: CallOptions): Promise<ReadonlyMap<string, CommandInfo>> {
    const { timeoutMs = this.#requests.timeoutMs, signal } = options;
    this.#loading ??= this.#load(Math.max(timeoutMs, this.#requests.timeoutMs)).catch((error: unknown) => {
      this.#loading = undefined;
      throw error;
    });
    const deadline = new Deadline(timeoutMs, signal, "not-done");
    try {
      return await deadline.race(this.#loading);
    } finally {
      deadline.end();
    }
  }

  /** Returns a command's keys. If it cannot find them, as in an invalid command, it asks the server (COMMAND GETKEYS). */
  async #keysOf(
    { firstKey, lastKey, keyStep, keyCount, flags }: CommandInfo,
    args: Args,
    options: CallOptions,
  ): Promise<readonly Key[]> {
    if (firstKey > 0) {
      const last = lastKey < 0 ? args.length + lastKey : lastKey;
      const fixed = args.filter((_, at) => at >= firstKey && at <= last && (at - firstKey) % keyStep === 0);
      if (!flags.has("movablekeys")) return fixed;
      // As in ZUNIONSTORE, the fixed keys are followed by the number of further keys.
      return fixed.concat(args.slice(last + 2, last + 2 + Number(textOf(args[last + 1]))));
    }
    if (!flags.has("movablekeys")) return [];
    const found = keyCount === undefined ? streamsOf(args) : countedKeys(keyCount, args);
    if (found !== undefined) return found;
    const request = { args: ["COMMAND", "GETKEYS", ...args], retrySafe: true, wholeCluster: false };
    try {
      return (await sendToAnyNode(this.#requests, request, options)) as readonly Uint8Array[];
    } catch (error) {
      if (error instanceof Error && /no key arguments/i.test(error.message)) return [];
      throw error;
    }
  }

  async #load(timeoutMs: number): Promise<ReadonlyMap<string, CommandInfo>> {
    const request = { args: ["COMMAND"], retrySafe: true, wholeCluster: false };
    const infos = new Map<string, CommandInfo>();
    const addAll = (entries: readonly RespValue[]): void => {
      for (const entry of entries) {
        const [name, , flags, firstKey, lastKey, keyStep, , , keySpecs, subcommands] = entry as readonly RespValue[];
        infos.set(textOf(name).toUpperCase(), {
          flags: new Set((flags as readonly RespValue[]).map(textOf)),
          firstKey: Number(firstKey),
          lastKey: Number(lastKey),
          keyStep: Number(keyStep),
          keyCount: keyCountIn(keySpecs),
        });
        if (Array.isArray(subcommands)) addAll(subcommands as readonly RespValue[]);
      }
    };
    addAll((await sendToAnyNode(this.#requests, request, { timeoutMs })) as readonly RespValue[]);
    return infos;
  }
}

/** Recursively decodes the bulk strings of a reply as UTF-8. */
function decodeStrings(reply: RespValue): RespValue {
  if (reply instanceof Uint8Array) return textOf(reply);
  if (reply instanceof RespMap)
    return new RespMap(reply.entries.map(([key, value]) => [decodeStrings(key), decodeStrings(value)]));
  if (reply instanceof RespError || reply instanceof RespPush || !Array.isArray(reply)) return reply;
  return (reply as readonly RespValue[]).map(decodeStrings);
}
