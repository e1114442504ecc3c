/** Compares the events of the newer commands with a server's. The long suite `notifications` compares whole clusters. */

import { createConnection } from "node:net";
import { encodeCommand, RespReplyParser } from "@sherd/client/protocol";
import fc from "fast-check";
import { describe, expect, onTestFinished, test } from "vitest";
import { latin1, latin1Bytes, type Slot, slot } from "../../../../base/index.ts";
import { scaled } from "../../../../base/testing/scale.ts";
import {
  type CommandSpec,
  commandByName,
  type RowChange,
  type RowEdit,
  shardCommandOf,
  validateCommand,
} from "../../index.ts";
import { type Command, sequenceOf } from "../../testing/random-commands.ts";
import { optionsOfRedis8, optionsOfValkey } from "../../testing/random-options.ts";
import { deletingWithPolicies } from "../../testing/random-streams.ts";
import { geo, hyperloglogs, sorting } from "../../testing/random-types.ts";
import { REDIS_8, RedisOracle, redis8Version, valkeyVersion } from "../../testing/redis.ts";
import { Rows } from "../../testing/rows.ts";
import { KeyEvents, runCommand } from "./recorder.ts";
import type { Presence } from "./types.ts";

const CLASSES = "g$lshzxtn";

class RecordingRows extends Rows {
  readonly events = new KeyEvents(CLASSES);

  presenceOf(at: Slot, key: Uint8Array): Presence {
    return this.metadata(at, key) === null ? "absent" : "present";
  }

  override editRow(at: Slot, key: Uint8Array, edit: RowEdit): void {
    this.events.changing(at, key, true);
    super.editRow(at, key, edit);
  }

  override change(changes: readonly RowChange[]): void {
    for (const { slot: at, key, row } of changes) this.events.changing(at, key, row !== null);
    super.change(changes);
  }

  eventsOf(command: Command): string[] {
    const [name, ...args] = command.map(latin1Bytes);
    const spec = shardCommandOf(commandByName(name as Uint8Array) as CommandSpec, args);
    if (typeof validateCommand(spec, args) === "number") runCommand(spec, this, slot(0), args);
    return this.events.list.splice(0).map((event) => `${latin1(event.key)} ${event.name}`);
  }
}

/** Returns a function that returns the events since its last call. */
async function listen(server: RedisOracle): Promise<() => Promise<string[]>> {
  await server.asker.ask(["config", "set", "notify-keyspace-events", `K${CLASSES}`]);
  const socket = createConnection({ path: server.path });
  const parser = new RespReplyParser();
  const events: string[] = [];
  let onPong: (events: string[]) => void;
  socket.on("data", (bytes) => {
    for (const message of parser.push(bytes) as Uint8Array[][]) {
      const [kind, , channel = "", name] = message.map((part) => (typeof part === "number" ? "" : latin1(part)));
      if (kind === "pong") onPong(events.splice(0));
      else if (kind === "pmessage") events.push(`${channel.replace("__keyspace@0__:", "")} ${name}`);
    }
  });
  onTestFinished(() => void socket.destroy());
  const drain = (): Promise<string[]> =>
    new Promise((resolve) => {
      onPong = resolve;
      socket.write(encodeCommand(["ping"]));
    });
  socket.write(encodeCommand(["psubscribe", "*"]));
  await drain();
  return drain;
}

async function compare(program: string, sequences: fc.Arbitrary<readonly Command[]>): Promise<void> {
  const server = await RedisOracle.start(program);
  onTestFinished(() => server.stop());
  const drain = await listen(server);
  let compared = 0;
  for (const commands of fc.sample(sequences, { numRuns: scaled(10) })) {
    const rows = new RecordingRows();
    rows.nowMs = Date.now();
    await server.asker.ask(["flushall"]);
    for (const command of commands) {
      await server.asker.ask(command);
      const expected = await drain();
      expect(rows.eventsOf(command), command.join(" ").slice(0, 200)).toEqual(expected);
      compared += expected.length;
    }
  }
  expect(compared).toBeGreaterThan(20);
}

/** A time in the past has other events in Redis. After MSETEX, Valkey sends `expired` only at some later time. */
const isInFuture = (command: Command): boolean => !/ exat 1\b/.test(command.join(" "));

describe.skipIf(valkeyVersion() === undefined)("the events are Valkey's", () => {
  test.each([
    ["HyperLogLogs", hyperloglogs],
    ["geospatial indexes", geo],
    ["SORT", sorting],
    ["conditions and MSETEX", optionsOfValkey.filter(isInFuture)],
  ])("%s", (_, commands) => compare("valkey-server", sequenceOf(commands)));

  test("writes over expired fields", async () => {
    const server = await RedisOracle.start("valkey-server");
    onTestFinished(() => server.stop());
    const [drain, rows] = [await listen(server), new RecordingRows()];
    await server.asker.ask(["debug", "set-active-expire", "0"]);
    for (const line of [
      ...["hset", "hsetnx", "hincrby", "hincrbyfloat"].map((name) => `${name} h f 1`),
      ...["keepttl", "fnx ex 100", "fxx", "pxat 1"].map((options) => `hsetex h ${options} fields 1 f 1`),
      "hmset h f 1 g 1",
      "hset h other 2",
      "hdel h f",
    ]) {
      for (const step of ["del h", "hset h other 1 f 1 g 1", "hpexpire h 1 fields 2 f g"]) {
        await server.asker.ask(step.split(" "));
        rows.eventsOf(step.split(" "));
      }
      rows.nowMs += 2;
      await expect.poll(() => server.asker.ask(["hexists", "h", "f"]), { interval: 1 }).toBe("0");
      await drain();
      await server.asker.ask(line.split(" "));
      expect(rows.eventsOf(line.split(" ")), line).toEqual(await drain());
    }
  });

  test("MSETEX with a time in the past", async () => {
    const server = await RedisOracle.start("valkey-server");
    onTestFinished(() => server.stop());
    const [drain, rows] = [await listen(server), new RecordingRows()];
    const byKey = (events: string[]): string[] => events.sort((one, other) => one.charCodeAt(3) - other.charCodeAt(3));
    rows.nowMs = Date.now();
    for (const line of ["set {k}a 1", "msetex 3 {k}a 1 {k}b 1 {k}a 2 exat 1", "msetex 1 {k}b 1 xx pxat 1"]) {
      await server.asker.ask(line.split(" "));
      await server.asker.ask(["exists", "{k}a", "{k}b"]);
      expect(byKey(rows.eventsOf(line.split(" "))), line).toEqual(byKey(await drain()));
    }
  });
});

describe.skipIf(redis8Version() === undefined)("the events are those of Redis 8", () => {
  test.each([
    ["conditions", sequenceOf(optionsOfRedis8.filter(isInFuture))],
    ["deletion policies of streams", deletingWithPolicies],
  ])("%s", (_, sequences) => compare(REDIS_8, sequences));
});
