import { expect, vi } from "vitest";
import { latin1Bytes, type Slot, slot, withDatabaseNumber } from "../../packages/server/src/core/base/index.ts";
import { commandByName, type Reply } from "../../packages/server/src/core/execution/commands/index.ts";
import type { Command } from "../../packages/server/src/core/execution/commands/testing/random-commands.ts";
import { shown } from "../../packages/server/src/core/execution/commands/testing/rows.ts";
import { EntryEncoder, type SessionHeader } from "../../packages/server/src/core/execution/state-machine/index.ts";
import {
  type Job,
  parse,
  TestCluster,
} from "../../packages/server/src/core/replication/coordinator/testing/cluster.ts";
import { TestShard } from "../../packages/server/src/core/replication/coordinator/testing/shard.ts";

/** What a leader logs with a command besides its arguments. */
export interface Circumstances {
  readonly database?: number;
  readonly session?: SessionHeader;
  readonly isDiskFull?: boolean;
  readonly isOverCeiling?: boolean;
}

export const inScript = (command: Command): Command => ["eval", "return redis.pcall(unpack(ARGV))", "0", ...command];

/** Runs commands on real state machines and a real coordinator, and keeps each group's entries. */
export class Recorder {
  readonly cluster: TestCluster;
  readonly logs: Map<number, Uint8Array[]> = new Map();

  constructor(shards: number) {
    const { logs } = this;
    // A shard applies its first entry in its constructor, before a listener could be set.
    const apply = Reflect.get(TestShard.prototype, "apply");
    const spy = vi.spyOn(TestShard.prototype, "apply").mockImplementation(function (this: TestShard, ...args) {
      if (!logs.has(this.group)) logs.set(this.group, []);
      this.onEntry = ({ data }) => logs.get(this.group)?.push(data.slice());
      return apply.apply(this, args);
    });
    this.cluster = new TestCluster(shards);
    spy.mockRestore();
    // `replay` reads a shard's charges from its first SET on.
    for (const key of ["a", "b"]) this.expect(`set ${key} first`, "OK");
  }

  /** Logs a command in the shard of its first key. A script calls it if a node would refuse it or run it locally. */
  log(command: Job | string, circumstances: Circumstances = {}): Reply {
    const job = typeof command === "string" ? command.split(" ") : command;
    const parsed = "exec" in job || commandByName(latin1Bytes(job[0] ?? "")) !== undefined ? parse(job) : undefined;
    if (parsed === undefined || parsed.spec.opcode <= 0) return this.log(inScript(job as Command), circumstances);
    return this.operation(parsed.spec.opcode, parsed.args, parsed.slot, circumstances);
  }

  /** Logs a command and checks its reply, which shows that the log reaches the intended case. */
  expect(command: Job | string, reply: string, circumstances: Circumstances = {}): void {
    expect.soft(shown(this.log(command, circumstances)), JSON.stringify(command).slice(0, 200)).toContain(reply);
  }

  operation(opcode: number, args: readonly Uint8Array[], at: Slot = slot(0), circumstances: Circumstances = {}): Reply {
    const { database = 0, session, isDiskFull, isOverCeiling } = circumstances;
    const add = Reflect.get(EntryEncoder.prototype, "add");
    const place = withDatabaseNumber(database, at);
    // `TestShard` has no parameters for the flags.
    const spy = vi.spyOn(EntryEncoder.prototype, "add").mockImplementation(function (this: EntryEncoder) {
      add.call(this, opcode, place, session, args, undefined, isDiskFull, isOverCeiling);
    });
    this.cluster.clock.nowMs += 1;
    const reply = this.cluster.shardOf(at).apply(opcode, place, args);
    spy.mockRestore();
    return reply;
  }
}
