import { setImmediate as nextTurn, setTimeout as sleep } from "node:timers/promises";
import { encodeCommand } from "@sherd/client";
import { type Attack, times } from "../attack.ts";
import { RawSocket, runConcurrently } from "../raw-socket.ts";
import { put } from "./put.ts";

const MIB = 1024 * 1024;
const MILLION_MS = 600_000;

const million: Attack = {
  name: "pipelines of a million",
  what: "a million commands (SET, GET, PING in turn) in one stream, three connections at a time, all replies read",
  async run(context, tally) {
    await put(context, "hostile:m1", Buffer.from("v"), tally);
    await runConcurrently(3, 3, async (n) => {
      const count = times(context, 1_000_000);
      const command = [["SET", `hostile:m${n}`, "v"], ["GET", `hostile:m${n}`], ["PING"]][n] as string[];
      const block = Buffer.concat(Array.from({ length: 1_000 }, () => encodeCommand(command)));
      const socket = await RawSocket.dial(context.target.host, context.target.respPort);
      const blocks = Math.ceil(count / 1_000);
      for (let sent = 1; sent < blocks; sent += 1) await socket.write(block);
      if (!(await socket.finish(block, MILLION_MS))) return tally.fail("STILL OPEN");
      const reply = ["+OK\r\n", "$1\r\nv\r\n", "+PONG\r\n"][n] as string;
      const answered = socket.receivedBytes / reply.length;
      tally.count("commands answered", Math.min(answered, blocks * 1_000));
      if (answered !== blocks * 1_000) tally.fail(`UNANSWERED on connection ${n}`);
    });
  },
};

const neverRead: Attack = {
  name: "clients that never read",
  what: "100 connections that each request an 8 MB value a hundred times and never read",
  async run(context, tally) {
    await put(context, "hostile:large", Buffer.alloc(8 * MIB, 0x61), tally);
    const sockets = Array.from(
      { length: times(context, 100) },
      () => new RawSocket(context.target.host, context.target.respPort),
    );
    const gets = Buffer.concat(Array.from({ length: 100 }, () => encodeCommand(["GET", "hostile:large"])));
    await runConcurrently(sockets.length, sockets.length, async (n) => {
      const socket = sockets[n] as RawSocket;
      if (!(await socket.opened)) return tally.count("refused");
      socket.stopReading();
      await Promise.race([socket.write(gets), sleep(1_000)]);
    });
    await sleep(8_000 * context.scale);
    for (const socket of sockets) {
      tally.count(socket.open ? "kept open under backpressure" : "closed");
      socket.destroy();
    }
  },
};

const onlyWrite: Attack = {
  name: "clients that only write",
  what: "4 connections that send ECHO of 64 KiB endlessly and never read: more than the node buffers in total",
  async run(context, tally) {
    const echo = encodeCommand(["ECHO", Buffer.alloc(MIB / 16)]);
    const count = times(context, 4);
    await runConcurrently(count, count, async () => {
      const socket = await RawSocket.dial(context.target.host, context.target.respPort);
      socket.stopReading();
      const closes = socket.closes();
      // A write to a failed socket returns immediately, so yield to the event loop to let the socket report it.
      while (socket.open) await Promise.all([socket.write(echo), nextTurn()]);
      if (await closes) tally.count("closed at the limit");
      else tally.fail("STILL OPEN");
    });
  },
};

export const floods: readonly Attack[] = [million, neverRead, onlyWrite];
