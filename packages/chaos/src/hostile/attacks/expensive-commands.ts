import { setTimeout as sleep } from "node:timers/promises";
import { encodeCommand } from "@sherd/client";
import { type Attack, times } from "../attack.ts";
import { RawSocket, runConcurrently } from "../raw-socket.ts";
import { put } from "./put.ts";

const MIB = 1024 * 1024;
const VALUE_BYTES_MAX = 8 * MIB;
/** The number of commands that a node accepts from one connection before it has replied. */
const PIPELINE = 4_096;

type Command = readonly (string | Uint8Array)[];

const encoded = (commands: readonly Command[]): Buffer =>
  Buffer.concat(commands.map((command) => encodeCommand([...command])));
const repeated = (times: number, ...commands: readonly Command[]): Command[] =>
  Array.from({ length: times }, () => commands).flat();
const key = (name: string): string => `{hostile}${name}`;
/** Encodes the commands once and repeats the bytes, because encoding millions of commands would take too long. */
function pipeline(times: number, commands: readonly Command[]): Buffer {
  const one = encoded(commands);
  return Buffer.alloc(one.length * times, one);
}

const expensiveCommands: Attack = {
  name: "expensive commands",
  what: "short commands that cause the most work: LCS, BITOP, SETRANGE, MGET of many keys, EXEC of 10,000",
  run: (context, tally) =>
    runConcurrently(times(context, 60), 4, async (n) => {
      const socket = await RawSocket.dial(context.target.host, context.target.respPort);
      const key = (name: string): string => `{hostile}${name}`;
      const text = Buffer.alloc(100_000, n);
      const commands: (string | Uint8Array)[][] = [
        ["SET", key("a"), text],
        ["SET", key("b"), text],
        ["LCS", key("a"), key("b"), "IDX", "WITHMATCHLEN"],
        ["SETRANGE", key("c"), String(8 * MIB - 8), "x"],
        ["BITOP", "XOR", key("d"), key("c"), key("c"), key("c")],
        ["BITCOUNT", key("d")],
        ["MGET", ...Array.from({ length: 10_000 }, () => key("a"))],
        ["MULTI"],
        ...Array.from({ length: 10_000 }, () => ["INCR", key("n")]),
        ["EXEC"],
        ["KEYS", "*".repeat(200)],
        ["QUIT"],
      ];
      await socket.write(Buffer.concat(commands.map((command) => encodeCommand(command))));
      if (await socket.closes()) tally.count("answered completely");
      else tally.fail("NOT ANSWERED");
    }),
};

/**
 * The most expensive reads: the largest LCS table, scans of maximum-size values, and the most such scans one EXEC
 * allows.
 */
const EXPENSIVE_READS: readonly (readonly Command[])[] = [
  [["LCS", key("short"), key("short"), "LEN"]],
  [["BITCOUNT", key("large")]],
  [["BITPOS", key("large"), "0"]],
  [["MULTI"], ...repeated(17, ["BITCOUNT", key("large")]), ["EXEC"]],
];

const expensiveReads: Attack = {
  name: "pipelines of expensive reads",
  what:
    "100 connections with 4,096 reads each (LCS, BITCOUNT and BITPOS of 8 MiB, EXEC of 17 BITCOUNT), far more than can be " +
    "answered, for twenty seconds; meanwhile another client sends one BITCOUNT",
  async run(context, tally) {
    const { host, respPort } = context.target;
    await put(context, key("short"), Buffer.alloc(1_440, 1), tally);
    // Zeros would not be stored, and so would cost nothing to scan.
    await put(context, key("large"), Buffer.alloc(VALUE_BYTES_MAX, 0xff), tally);
    const sockets = Array.from({ length: times(context, 100) }, () => new RawSocket(host, respPort));
    await runConcurrently(sockets.length, sockets.length, async (n) => {
      const socket = sockets[n] as RawSocket;
      if (!(await socket.opened)) return tally.count("refused");
      await Promise.race([
        socket.write(pipeline(times(context, PIPELINE), EXPENSIVE_READS[n % 4] as Command[])),
        sleep(2_000),
      ]);
    });
    const bystander = await RawSocket.dial(host, respPort);
    if (await bystander.finish(encoded([["BITCOUNT", key("large")]]))) tally.count("a single BITCOUNT answered");
    else tally.fail("a single BITCOUNT NOT ANSWERED");
    await sleep(20_000 * context.scale);
    for (const socket of sockets) {
      tally.count(socket.open ? "served until it disconnected" : "closed");
      socket.destroy();
    }
  },
};

const introspection: Attack = {
  name: "pipelines of the node's own answers",
  what: "60 connections with 4,096 INFO, COMMAND or CLIENT LIST each, all replies read, for ten seconds",
  async run(context, tally) {
    const { host, respPort } = context.target;
    const asked = [["INFO", "everything"], ["COMMAND"], ["CLIENT", "LIST"]];
    const sockets = Array.from({ length: times(context, 60) }, () => new RawSocket(host, respPort));
    await runConcurrently(sockets.length, sockets.length, async (n) => {
      const socket = sockets[n] as RawSocket;
      if (!(await socket.opened)) return tally.count("refused");
      await Promise.race([socket.write(pipeline(times(context, PIPELINE), [asked[n % 3] as Command])), sleep(2_000)]);
    });
    await sleep(10_000 * context.scale);
    for (const socket of sockets) {
      tally.count(socket.open ? "served until it disconnected" : "closed");
      socket.destroy();
    }
  },
};

/** Transactions that come close to the work limit of one EXEC. */
const EXPENSIVE_WRITES: readonly (readonly Command[])[] = [
  [
    ["MULTI"],
    ["SETRANGE", key("w"), String(VALUE_BYTES_MAX - 1), "x"],
    ...repeated(7, ["SETRANGE", key("w"), "0", "x"]),
    ["EXEC"],
  ],
  [["MULTI"], ...repeated(4, ["LCS", key("short"), key("short"), "LEN"]), ["SET", key("v"), "x"], ["EXEC"]],
  [["MULTI"], ...repeated(7_500, ["BITFIELD", key("f"), "SET", "u8", "0", "1", "INCRBY", "u8", "8", "1"]), ["EXEC"]],
];

const expensiveWrites: Attack = {
  name: "pipelines of expensive writes",
  what: "pipelines of eight writing EXECs, each close to the work limit (SETRANGE on 8 MiB, LCS, BITFIELD)",
  async run(context, tally) {
    await put(context, key("short"), Buffer.alloc(1_440, 1), tally);
    await runConcurrently(times(context, 30), 3, async (n) => {
      const socket = await RawSocket.dial(context.target.host, context.target.respPort);
      const writes = pipeline(times(context, 8), EXPENSIVE_WRITES[n % 3] as Command[]);
      if (await socket.finish(Buffer.concat([writes, encoded([["QUIT"]])]))) tally.count("answered completely");
      else tally.fail("NOT ANSWERED");
    });
  },
};

const growing: Attack = {
  name: "values that grow in flight",
  what: "SETRANGE creates eight values of nearly 8 MiB from a few bytes, and four APPENDs to each follow in the same pipeline",
  run: (context, tally) =>
    runConcurrently(times(context, 8), 2, async (n) => {
      const socket = await RawSocket.dial(context.target.host, context.target.respPort);
      const names = Array.from({ length: times(context, 8) }, (_, at) => key(`g${n % 2}:${at}`));
      const commands: Command[] = names.map((name) => ["SETRANGE", name, String(VALUE_BYTES_MAX - 1_000), "x"]);
      commands.push(...repeated(4, ...names.map((name) => ["APPEND", name, "x"])));
      commands.push(...names.map((name) => ["DEL", name]), ["QUIT"]);
      if (await socket.finish(encoded(commands))) tally.count("answered completely");
      else tally.fail("NOT ANSWERED");
    }),
};

export const expensiveAttacks: readonly Attack[] = [
  expensiveCommands,
  expensiveReads,
  introspection,
  expensiveWrites,
  growing,
];
