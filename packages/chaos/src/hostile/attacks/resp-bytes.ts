import { encodeCommand } from "@sherd/client";
import type { Random } from "@sherd/sim/world";
import { type Attack, type AttackContext, type Tally, times } from "../attack.ts";
import { mutate, randomBytes } from "../random-bytes.ts";
import { RawSocket, runConcurrently } from "../raw-socket.ts";

const AT_ONCE = 32;

/** Sends the bytes, half-closes the connection, and counts the node's response. */
async function send(port: number, { target }: AttackContext, bytes: Uint8Array, tally: Tally): Promise<void> {
  const socket = new RawSocket(target.host, port);
  if (!(await socket.opened)) return tally.count("refused");
  if (!(await socket.finish(bytes))) return tally.fail("STILL OPEN");
  const text = socket.firstBytes.toString("latin1");
  if (text === "") tally.count("closed without a reply");
  else if (text.includes("Protocol error")) tally.count("protocol error, closed");
  else tally.count(text.includes("-") ? "answered, with errors" : "answered");
}

/** Builds a valid pipeline of random commands, on keys that the bystanders do not use. */
function pipeline(random: Random): Buffer {
  const key = (): string => `hostile:${random.below(50)}`;
  // Most offsets are beyond the limit. Valid ones are small, or every GET of the key would return hundreds of
  // megabytes.
  const offset = (): number => (random.chance(0.1) ? random.below(65_536) : 2 ** 32 + random.u32());
  const commands: (() => (string | Uint8Array)[])[] = [
    () => ["SET", key(), randomBytes(random, random.below(200))],
    () => ["GET", key()],
    () => ["MSET", "{h}1", "a", "{h}2", "b"],
    () => ["INCRBY", key(), String(random.u32())],
    () => ["SETRANGE", key(), String(offset()), "x"],
    () => ["BITFIELD", key(), "SET", "u8", `#${offset()}`, "255"],
    () => ["EXPIRE", key(), String(random.u32())],
    () => ["MULTI"],
    () => ["EXEC"],
    () => ["WATCH", key()],
    () => ["LCS", key(), key(), "IDX"],
    () => ["HELLO", "3"],
    () => ["COMMAND", "DOCS", "GET"],
    () => ["CLIENT", "INFO"],
    () => ["CLUSTER", "SLOTS"],
    () => ["INFO"],
  ];
  return Buffer.concat(Array.from({ length: 1 + random.below(20) }, () => encodeCommand(random.pick(commands)())));
}

const noise: Attack = {
  name: "RESP: noise",
  what: "random bytes of random length, to both ports",
  run: (context, tally) =>
    runConcurrently(times(context, 5_000), AT_ONCE, async (n) => {
      const port = n % 2 === 0 ? context.target.respPort : context.target.clusterPort;
      await send(port, context, randomBytes(context.random, 1 + context.random.below(4_096)), tally);
    }),
};

const mutants: Attack = {
  name: "RESP: mutated pipelines",
  what: "pipelines of up to 20 commands with bytes replaced, deleted, duplicated or inserted, to both ports",
  run: (context, tally) =>
    runConcurrently(times(context, 20_000), AT_ONCE, async (n) => {
      const port = n % 2 === 0 ? context.target.respPort : context.target.clusterPort;
      await send(port, context, mutate(context.random, pipeline(context.random)), tally);
    }),
};

const MIB = 1024 * 1024;
const huge = (bytes: number): Buffer => Buffer.alloc(bytes, 0x61);
const oversized: readonly (() => Buffer)[] = [
  () => Buffer.from("*2147483647\r\n"),
  () => Buffer.from("*1\r\n$9223372036854775807\r\n"),
  () => Buffer.from("*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$536870912\r\nabc"),
  () => Buffer.from(`*${"9".repeat(100_000)}\r\n`),
  () => huge(2 * MIB),
  () => Buffer.concat([huge(MIB), Buffer.from("\r\nPING\r\n")]),
  () => Buffer.from(encodeCommand(["SET", "k".repeat(100_000), "v"])),
  () => Buffer.from(encodeCommand(["SET", "hostile:large", huge(128 * MIB + 1)])),
  () => Buffer.from(`*1100001\r\n$4\r\nMGET\r\n${"$1\r\nk\r\n".repeat(1_100_000)}`),
  () => Buffer.from(encodeCommand(["SETRANGE", "hostile:large", "536870912", "x"])),
  () => Buffer.from(encodeCommand(["SETBIT", "hostile:large", "4294967296", "1"])),
  () => Buffer.from(`*3\r\n${"$-1\r\n".repeat(3)}`),
  () => Buffer.from(`${"*1\r\n".repeat(100_000)}`),
  () => Buffer.from("\r\n".repeat(1_000_000)),
];

const oversize: Attack = {
  name: "RESP: oversized",
  what: "lengths, keys, values, argument counts and lines beyond every limit",
  run: (context, tally) =>
    runConcurrently(times(context, 600), 4, async (n) => {
      await send(context.target.respPort, context, (oversized[n % oversized.length] as () => Buffer)(), tally);
    }),
};

export const respBytes: readonly Attack[] = [noise, mutants, oversize];
