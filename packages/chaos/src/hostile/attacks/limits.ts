/** Commands at the limits of docs/use/limits.md, which must work, and beyond them, which must be refused. */
import { RespConnection, RespError, type RespValue } from "@sherd/client";
import { type Attack, type AttackContext, type Tally, times } from "../attack.ts";
import { runConcurrently } from "../raw-socket.ts";

const MIB = 1024 * 1024;
/** Every replica applies the largest commands, on a host that they all share. */
const REPLY_TIMEOUT_MS = 300_000;

type Command = readonly (string | Uint8Array)[];

const key = (name: string | number): string => `{limits}${name}`;
const numbered = (count: number, item: (n: number) => Command): Command =>
  Array.from({ length: count }, (_, n) => item(n)).flat();
const transaction = (count: number, command: (n: number) => Command): Command[] => [
  ["MULTI"],
  ...Array.from({ length: count }, (_, n) => command(n)),
  ["EXEC"],
];

/** Sends commands to the node under attack, and checks the reply to the last of each pipeline. */
class Probe {
  readonly #context: AttackContext;
  readonly #tally: Tally;

  constructor(context: AttackContext, tally: Tally) {
    this.#context = context;
    this.#tally = tally;
  }

  /** Scales a size that is within a limit. */
  size(full: number): number {
    return Math.min(full, times(this.#context, full));
  }

  /** The reply must be `expected`, or have that length if it is a string of bytes or an array. */
  async accepts(what: string, expected: number | string, commands: readonly Command[]): Promise<void> {
    const reply = await this.#lastReplyTo(commands);
    const found = reply instanceof Uint8Array || Array.isArray(reply) ? reply.length : reply;
    if (found === expected) this.#tally.count("accepted");
    else this.#tally.fail(`${what}: ${shown(found)} INSTEAD OF ${expected}`);
  }

  async refuses(what: string, error: RegExp, commands: readonly Command[]): Promise<void> {
    const reply = await this.#lastReplyTo(commands);
    if (reply instanceof RespError && error.test(reply.message)) this.#tally.count("refused");
    else this.#tally.fail(`${what}: ${shown(reply)} INSTEAD OF ${error}`);
  }

  /** For input that takes seconds before it reaches its limit. It is left out below full scale. */
  async refusesAtFullScale(what: string, error: RegExp, commands: () => readonly Command[]): Promise<void> {
    if (this.#context.scale >= 1) await this.refuses(what, error, commands());
  }

  async #lastReplyTo(commands: readonly Command[]): Promise<RespValue | Error> {
    const { host, respPort: port } = this.#context.target;
    const unlimited = { inflightMax: commands.length, unsentBytesMax: Number.POSITIVE_INFINITY };
    const connection = await RespConnection.open({ host, port, replyTimeoutMs: REPLY_TIMEOUT_MS, ...unlimited });
    const reply = await new Promise<RespValue | Error>((resolve) => {
      for (const [at, command] of commands.entries()) {
        connection.send(command, at === commands.length - 1 ? resolve : () => {});
      }
    });
    connection.destroy();
    return reply;
  }
}

const shown = (reply: unknown): string =>
  (reply instanceof RespError || reply instanceof Error ? reply.message : String(reply)).slice(0, 120);

const limit = (name: string, what: string, run: (probe: Probe) => Promise<void>): Attack => ({
  name: `limits: ${name}`,
  what,
  run: (context, tally) => run(new Probe(context, tally)),
});

const argumentCounts = limit(
  "arguments",
  "HSET, SADD, MSET and DEL with 2^20 arguments, and SADD beyond the limit",
  async (probe) => {
    const count = probe.size(2 ** 20);
    const pairs = Math.ceil(count / 2);
    await probe.accepts("HSET", pairs, [["HSET", key("hash"), ...numbered(pairs, (n) => [`f${n}`, "v"])]]);
    await probe.accepts("SADD", count, [["SADD", key("set"), ...numbered(count, (n) => [`m${n}`])]]);
    await probe.accepts("MSET", "OK", [["MSET", ...numbered(pairs, (n) => [key(n), "v"])]]);
    await probe.accepts("DEL", pairs + 2, [["DEL", key("hash"), key("set"), ...numbered(count, (n) => [key(n)])]]);
    await probe.refuses("SADD", /^ERR .*arguments/, [["SADD", key("set"), ...Array<string>(1_100_000).fill("m")]]);
  },
);

const transactions = limit(
  "transactions",
  "MULTI of 500,000 commands and of 128 MiB, WATCH of 250,000 keys, and more of each",
  async (probe) => {
    const [commands, mebibytes] = [probe.size(500_000), probe.size(128)];
    const value = Buffer.alloc(MIB, "v");
    const watch = (count: number): Command[] => [["WATCH", ...numbered(count, (n) => [key(n)])]];
    await probe.accepts(
      "many commands",
      commands,
      transaction(commands, (n) => ["SET", key(n), "v"]),
    );
    await probe.accepts(
      "many bytes",
      mebibytes,
      transaction(mebibytes, (n) => ["SET", key(n), value]),
    );
    await probe.accepts("WATCH", "OK", watch(probe.size(250_000)));
    await probe.accepts("DEL", commands, [["DEL", ...numbered(commands, (n) => [key(n)])]]);
    await probe.refusesAtFullScale("many commands", /^EXECABORT/, () => transaction(500_001, () => ["INCR", key("n")]));
    await probe.refusesAtFullScale("many bytes", /^EXECABORT/, () => transaction(145, () => ["SET", key("n"), value]));
    await probe.refuses("WATCH", /^ERR /, watch(250_001));
  },
);

const values = limit(
  "keys and values",
  "a key of 16 KiB, a value of 128 MiB, the bit offset 2^32 - 1, and one more of each",
  async (probe) => {
    const long = key("").padEnd(16 * 1024, "k");
    const bytes = probe.size(128 * MIB);
    await probe.accepts("long key", 1, [
      ["SET", long, "v"],
      ["DEL", long],
    ]);
    await probe.accepts("SET", bytes, [
      ["SET", key("value"), Buffer.alloc(bytes, "v")],
      ["GET", key("value")],
    ]);
    await probe.accepts("SETBIT", 1, [
      ["SETBIT", key("bits"), `${2 ** 32 - 1}`, "1"],
      ["GETBIT", key("bits"), `${2 ** 32 - 1}`],
    ]);
    await probe.refuses("long key", /^ERR .*key/, [["SET", `${long}k`, "v"]]);
    await probe.refuses("SET", /^ERR /, [["SET", key("value"), Buffer.alloc(128 * MIB + 1)]]);
    await probe.refuses("SETBIT", /^ERR bit offset/, [["SETBIT", key("bits"), `${2 ** 32}`, "1"]]);
    await probe.refuses("APPEND", /^ERR string exceeds/, [["APPEND", key("bits"), "x"]]);
    await probe.accepts("DEL", 2, [["DEL", key("value"), key("bits")]]);
  },
);

const replies = limit(
  "replies",
  "GET of 512 MiB, SMEMBERS and KEYS of 500,000, 40 replies of 64 MiB at once, and replies beyond the limits",
  async (probe) => {
    const [bytes, count, each] = [probe.size(512 * MIB), probe.size(500_000), 64 * MIB];
    const sparse = (name: string, length: number): Command => ["SETRANGE", key(name), String(length - 1), "x"];
    const keys = numbered(count, (n) => [key(`k${n}`)]);
    await probe.accepts("GET", bytes, [sparse("a", bytes), ["GET", key("a")]]);
    await probe.accepts("SMEMBERS", count, [
      ["SADD", key("set"), ...keys],
      ["SMEMBERS", key("set")],
    ]);
    await probe.accepts("KEYS", count, [
      ["MSET", ...keys.flatMap((name) => [name, "v"])],
      ["KEYS", key("k*")],
    ]);
    await probe.accepts("SETRANGE", each, [sparse("b", each)]);
    await runConcurrently(probe.size(40), 40, () => probe.accepts("many GETs", each, [["GET", key("b")]]));
    await probe.refusesAtFullScale("MGET", /^ERR values are more/, () => [["MGET", key("a"), key("a")]]);
    await probe.refusesAtFullScale("SRANDMEMBER", /^ERR /, () => [["SRANDMEMBER", key("set"), "-1000000000"]]);
    await probe.accepts("DEL", count + 3, [["DEL", key("a"), key("b"), key("set"), ...keys]]);
  },
);

const CALL_FOR_EACH = `for n = 1, ARGV[1] do redis.call('SADD', KEYS[1], n) end
for _, member in ipairs(redis.call('SMEMBERS', KEYS[1])) do redis.call('SREM', KEYS[1], member) end
return redis.call('EXISTS', KEYS[1])`;

const scripts = limit(
  "scripts",
  "two calls for each of 100,000 members, an endless loop, and a table that grows without end",
  async (probe) => {
    const script = (text: string, ...args: string[]): Command[] => [["EVAL", text, "1", key("script"), ...args]];
    await probe.accepts("many calls", 0, script(CALL_FOR_EACH, String(probe.size(100_000))));
    await probe.refusesAtFullScale("endless loop", /^ERR .*instructions/, () => script("while true do end"));
    // A string.rep in the loop would reach the instruction limit first.
    await probe.refusesAtFullScale("endless growth", /^ERR .*memory/, () =>
      script("local all, text = {}, string.rep('x', 65536) for n = 1, 1e9 do all[n] = text .. n end"),
    );
  },
);

export const limits: readonly Attack[] = [argumentCounts, transactions, values, replies, scripts];
