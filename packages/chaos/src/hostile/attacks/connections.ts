import { setTimeout as sleep } from "node:timers/promises";
import { encodeCommand } from "@sherd/client";
import { type Attack, type AttackContext, times } from "../attack.ts";
import { RawSocket, runConcurrently } from "../raw-socket.ts";

const CONNECTIONS = 10_000;
const DIALS_AT_ONCE = 200;
const HELD_MS = 10_000;

/** Opens `count` connections and returns those that were accepted. The bystanders are already connected. */
async function open({ target }: AttackContext, count: number): Promise<RawSocket[]> {
  const sockets: RawSocket[] = [];
  await runConcurrently(count, DIALS_AT_ONCE, async () => {
    const socket = new RawSocket(target.host, target.respPort);
    if (await socket.opened) sockets.push(socket);
  });
  return sockets;
}

const idle: Attack = {
  name: "idle connections",
  what: "10,000 connections that send nothing for ten seconds, then PING on each",
  async run(context, tally) {
    const sockets = await open(context, times(context, CONNECTIONS));
    await sleep(10_000 * context.scale);
    await runConcurrently(sockets.length, DIALS_AT_ONCE, async (n) => {
      const socket = sockets[n] as RawSocket;
      const closed = await socket.finish("PING\r\n");
      if (socket.line === "" && !closed) return tally.fail("NO ANSWER");
      tally.count(socket.line === "+PONG" ? "served" : socket.line || "closed without a reply");
    });
  },
};

const halfClosed: Attack = {
  name: "half-closed sockets",
  what: "a pipeline or a partial command, followed by a half-close",
  run: (context, tally) =>
    runConcurrently(times(context, 3_000), 64, async (n) => {
      const socket = await RawSocket.dial(context.target.host, context.target.respPort);
      const whole = n % 2 === 0;
      const sent = whole ? "PING\r\n".repeat(50) : "*3\r\n$3\r\nSET\r\n$3\r\nabc\r\n$100\r\nunfinished";
      if (!(await socket.finish(sent))) return tally.fail("STILL OPEN");
      const expected = whole ? 50 * "+PONG\r\n".length : 0;
      if (socket.receivedBytes !== expected) return tally.fail(whole ? "ANSWERED IN PART" : "unfinished: ANSWERED");
      tally.count(whole ? "answered in full, closed" : "unfinished: closed");
    }),
};

const vanishing: Attack = {
  name: "vanishing clients",
  what: "connections that are reset while commands are in flight",
  run: (context, tally) =>
    runConcurrently(times(context, 5_000), 64, async (n) => {
      const socket = await RawSocket.dial(context.target.host, context.target.respPort);
      await socket.write(encodeCommand(["INCR", `hostile:vanish:${n % 100}`]));
      socket.destroy();
      tally.count("reset");
    }),
};

const slowLoris: Attack = {
  name: "slow loris",
  what: "2,000 connections that send one byte of a large SET every half second, for ten seconds",
  async run(context, tally) {
    const sockets = await open(context, times(context, 2_000));
    const command = Buffer.from("*3\r\n$3\r\nSET\r\n$9\r\nhostile:x\r\n$8000000\r\nslowly");
    const rounds = Math.max(2, Math.round(20 * context.scale));
    for (let round = 0; round < rounds; round += 1) {
      const byte = command.subarray(round % command.length, (round % command.length) + 1);
      await Promise.all(sockets.map((socket) => socket.write(byte)));
      await sleep(500);
    }
    for (const socket of sockets) {
      tally.count(socket.open ? "kept open" : "closed");
      socket.destroy();
    }
  },
};

const unfinished: Attack = {
  name: "unfinished commands",
  what: "200 connections that each send 8 MB of a command and stop: more than the node buffers in total",
  async run(context, tally) {
    const sockets = await open(context, times(context, 200));
    const value = Buffer.concat([
      Buffer.from("*3\r\n$3\r\nSET\r\n$9\r\nhostile:y\r\n$8300000\r\n"),
      Buffer.alloc(8_000_000, 0x61),
    ]);
    await Promise.all(sockets.map((socket) => Promise.race([socket.write(value), sleep(HELD_MS)])));
    for (const socket of sockets) {
      tally.count(socket.line || (socket.open ? "held" : "closed"));
      socket.destroy();
    }
  },
};

export const connections: readonly Attack[] = [idle, halfClosed, vanishing, slowLoris, unfinished];
