import { expect, test } from "vitest";
import {
  ByteWriter,
  groupId,
  index,
  LEVEL_2_COMMAND_WORK_BYTES_MAX,
  latin1,
  latin1Bytes,
  replicaId,
  slot,
  term,
} from "../../../base/index.ts";
import type { Env } from "../../../env/index.ts";
import { type Entry, EntryKind } from "../../../raft/index.ts";
import { type Keyspace, NO_ROW, type Row } from "../../../storage/store/index.ts";
import {
  ABORTED,
  type CommandSpec,
  commandByName,
  commandByOpcode,
  INDETERMINATE,
  type Reply,
  scriptCallsOf,
  TransactionEncoder,
  transactions,
} from "../../commands/index.ts";
import { shown } from "../../commands/testing/rows.ts";
import type { ScriptEffect } from "../../scripting/index.ts";
import { testLua } from "../../scripting/testing/lua.ts";
import { initialSystemRows } from "../applied.ts";
import { EntryEncoder } from "../entry.ts";
import { encodeReply } from "../replies/reply.ts";
import { SESSION_ERROR } from "../sessions/node-sessions.ts";
import { ShardStateMachine } from "../shard-state-machine.ts";
import { SlicedRead } from "./sliced-transaction.ts";

const specOf = (name: string): CommandSpec => commandByName(latin1Bytes(name)) as CommandSpec;

/** One replica with its rows and the side effects of its scripts. */
class Replica {
  readonly system: Map<string, Uint8Array>;
  readonly rows: Map<string, Row> = new Map();
  readonly effects: ScriptEffect[] = [];
  /** Keys whose rows are not in memory. */
  readonly onDisk: Set<string> = new Set();
  isTracing = false;
  machine: ShardStateMachine;

  constructor(level = 2) {
    this.system = initialSystemRows([replicaId(1)]);
    this.system.set("level", new Uint8Array([level, 0]));
    this.machine = this.open();
  }

  open(): ShardStateMachine {
    const { system, rows } = this;
    const get = (_slot: number, key: Uint8Array) =>
      this.onDisk.has(latin1(key)) ? undefined : (rows.get(latin1(key)) ?? null);
    const keyspace = {
      group: 1,
      touchLastKey: () => {},
      system: (name: string) => system.get(name),
      systemNames: (prefix: string) => [...system.keys()].filter((name) => name.startsWith(prefix)),
      putSystem: (name: string, bytes: Uint8Array) => void system.set(name, bytes),
      deleteSystem: (name: string) => void system.delete(name),
      get,
      metadata: get,
      kindOf: (_slot: number, key: Uint8Array) => rows.get(latin1(key))?.kind,
      expiryOf: (_slot: number, key: Uint8Array) => rows.get(latin1(key))?.expiresAtMs ?? NO_ROW,
      put: (_slot: number, key: Uint8Array, row: Row) => void rows.set(latin1(key), row),
      delete: (_slot: number, key: Uint8Array) => void rows.delete(latin1(key)),
    };
    const dependencies = {
      lua: testLua,
      shardOf: () => groupId(1),
      onEffect: (effect: ScriptEffect) => void this.effects.push(effect),
      isTracing: () => this.isTracing,
    };
    const env = { latin1 } as unknown as Env;
    return new ShardStateMachine(
      env,
      keyspace as unknown as Keyspace,
      commandByOpcode,
      undefined,
      { clockCheckBytes: 0 },
      dependencies,
    );
  }

  /** The next entry, with one command. */
  entryOf({ opcode }: CommandSpec, args: readonly Uint8Array[]): Entry {
    const { applied } = this.machine;
    const at = applied.index + 1;
    const encoder = new EntryEncoder();
    encoder.add(opcode, slot(7), undefined, args);
    const data = encoder.finish(1_000 * at);
    return { index: index(at), term: term(applied.term + 1), kind: EntryKind.normal, data };
  }

  /** Applies an EVAL without keys, and returns its reply. */
  eval(script: string): Reply {
    const replies: Reply[] = [];
    const entry = this.entryOf(specOf("eval"), [script, "0"].map(latin1Bytes));
    this.machine.apply(entry, { reply: (_position, reply) => replies.push(reply) });
    return replies[0] as Reply;
  }
}

/** A shard of two replicas, of which the first proposes. */
class Shard {
  readonly replicas: readonly [Replica, Replica] = [new Replica(), new Replica()];

  apply(name: string, ...args: readonly string[]): string {
    const [leader, follower] = this.replicas;
    const entry = leader.entryOf(specOf(name), args.map(latin1Bytes));
    const replies: Reply[] = [];
    leader.machine.apply(entry, { reply: (_position, reply) => replies.push(reply) });
    follower.machine.apply(entry, undefined);
    return shown(replies[0] as Reply);
  }
}

test("a script publishes and logs once, on the node that proposed it", () => {
  const shard = new Shard();
  const [leader, follower] = shard.replicas;
  shard.apply("eval", "redis.log(redis.LOG_WARNING, 'seen') redis.call('publish', 'news', 'hello')", "0");
  expect(leader.effects.map(({ type }) => type)).toEqual(["log", "publish"]);
  expect(follower.effects).toEqual([]);
  shard.apply("eval", "redis.call('publish', 'news', 'never') while true do end", "0");
  expect(leader.effects.length).toBe(2);
});

test("a read-only script publishes once, with its reply, however often it was retried", () => {
  const { machine, effects } = new Replica();
  const spec = specOf("eval_ro");
  const args = ["redis.log(redis.LOG_WARNING, 'seen') return 1", "0"].map(latin1Bytes);
  for (let tries = 0; tries < 2; tries += 1)
    machine.reads.run(spec, slot(7), args, 0, LEVEL_2_COMMAND_WORK_BYTES_MAX, 1);
  expect(effects).toEqual([]);
  machine.reads.completeRead();
  expect(effects.map(({ type }) => type)).toEqual(["log"]);
});

test("the reply of a traced script carries each command once, although the script ran again for a missing row", () => {
  const replica = new Replica();
  const replies: Reply[] = [];
  const sink = { reply: (_position: number, reply: Reply) => void replies.push(reply) };
  const evalOf = (text: string): Entry => replica.entryOf(specOf("eval"), [text, "0"].map(latin1Bytes));
  replica.machine.apply(evalOf("redis.call('ping')"), sink);
  replica.isTracing = true;
  replica.onDisk.add("k");
  const entry = evalOf("redis.call('ping') return redis.call('get', 'k')");
  expect(replica.machine.apply(entry, sink)).toMatchObject({ kind: "cacheMiss", rows: [{ key: "k" }] });
  replica.onDisk.clear();
  replica.machine.apply(entry, sink);
  replica.machine.apply(evalOf("for n = 1, 1000 do redis.call('echo', string.rep('x', 4000)) end"), sink);
  const [untraced, repeated, long] = replies.map(scriptCallsOf);
  expect(untraced).toBeUndefined();
  expect(repeated?.lines).toEqual(['[0 lua] "ping"', '[0 lua] "get" "k"']);
  expect([long?.lines.length, long?.omitted]).toEqual([262, 738]);
});

test.each([
  [2, "'blmpop', '1e30', 1, 'k', 'left'", "no error"],
  [3, "'blmpop', '1e30', 1, 'k', 'left'", "timeout is out of range"],
  [2, "'bzmpop', 'inf', 1, 'k', 'min'", "timeout is not a float"],
  [3, "'bzmpop', 'inf', 1, 'k', 'min'", "timeout is out of range"],
  [2, "'xread', 'block', '9223372036854775807', 'streams', 'k', 0", "not allowed with BLOCK"],
  [3, "'xread', 'block', '9223372036854775807', 'streams', 'k', 0", "timeout is out of range"],
])("at level %i a script that calls %s sees: %s", (level, call, seen) => {
  const replica = new Replica(level);
  const args = [`local reply = redis.pcall(${call}) return reply and reply.err or 'no error'`, "0"];
  const replies: Reply[] = [];
  const entry = replica.entryOf(specOf("eval"), args.map(latin1Bytes));
  replica.machine.apply(entry, { reply: (_position, reply) => replies.push(reply) });
  expect(shown(replies[0] as Reply)).toContain(seen);
});

/** The argument of an EXEC. */
function execOf(...commands: readonly (readonly [name: string, ...args: string[]])[]): Uint8Array[] {
  const encoder = new TransactionEncoder();
  for (const [name, ...args] of commands) encoder.add(specOf(name).opcode, args.map(latin1Bytes));
  return [encoder.finish([])];
}

test("a read that runs between the time slices of a writing EXEC logs once", () => {
  const replica = new Replica();
  const { machine, effects } = replica;
  const args = execOf(["set", "a", "1"], ["set", "b", "1"], ["eval", "return redis.call('get', 'b')", "0"]);
  const entry = replica.entryOf(transactions.grow, args);
  const replies: string[] = [];
  const apply = (): string =>
    machine.apply(entry, { reply: (_position, reply) => replies.push(shown(reply)) }, () => true).kind;
  expect(apply()).toBe("suspended");
  const logs = ["redis.log(redis.LOG_WARNING, 'seen') return 1", "0"].map(latin1Bytes);
  machine.reads.run(specOf("eval_ro"), slot(7), logs, 0, LEVEL_2_COMMAND_WORK_BYTES_MAX, 1);
  machine.reads.completeRead();
  while (apply() !== "applied");
  expect(replies).toEqual(['[OK OK "1"]']);
  expect(effects.map(({ type }) => type)).toEqual(["log"]);
});

test("a write that runs between the time slices of a read-only EXEC publishes once", () => {
  const replica = new Replica();
  const { machine, effects } = replica;
  const parts = new SlicedRead(1);
  const args = execOf(["get", "a"], ["get", "b"], ["eval_ro", "return 1", "0"]);
  const read = (): Reply | typeof ABORTED =>
    machine.reads.run(transactions.read, slot(7), args, 0, Number.POSITIVE_INFINITY, 1, parts);
  expect(read()).toBe(ABORTED);
  const publishes = ["redis.call('publish', 'news', 'hello')", "0"].map(latin1Bytes);
  machine.apply(replica.entryOf(specOf("eval"), publishes), { reply: () => undefined });
  let reply = read();
  while (reply === ABORTED) reply = read();
  machine.reads.completeRead();
  expect(shown(reply)).toBe("[(nil) (nil) 1]");
  expect(effects.map(({ type }) => type)).toEqual(["publish"]);
});

test("replicas agree on random numbers and the time, which advance from script to script", () => {
  const shard = new Shard();
  const script = "redis.call('append', KEYS[1], math.random(1e9) .. ' ' .. redis.call('time')[1] .. ';')";
  for (let n = 0; n < 3; n += 1) shard.apply("eval", script, "1", "k");
  const [one, other] = shard.replicas.map(({ rows }) => latin1(rows.get("k")?.payload as Uint8Array));
  expect(one).toBe(other);
  const parts = (one as string).split(";").slice(0, 3);
  expect(new Set(parts.map((part) => part.split(" ")[0])).size).toBe(3);
  expect(parts.map((part) => Number(part.split(" ")[1]))).toEqual([2, 3, 4]);
});

test("a script that EVAL cached survives a restart", () => {
  const shard = new Shard();
  shard.apply("eval", "return 1", "0");
  for (const replica of shard.replicas) {
    replica.machine.saveSystemRows();
    replica.machine = replica.open();
  }
  expect(shard.apply("evalsha", "e0e1f9fabfc9d4800c877a703b823ac0578ff8db", "0")).toBe("1");
  expect(shard.apply("evalsha", "e0e1f9fabfc9d4800c877a703b823ac0578ff8dc", "0")).toMatch(/^\(error\) NOSCRIPT/);
});

test("below level 3 a script can neither flush nor swap databases", () => {
  const shard = new Shard();
  for (const call of ["'flushdb'", "'flushall'", "'swapdb', 0, 1"]) {
    expect(shard.apply("eval", `return redis.pcall(${call})`, "0")).toContain("not allowed from script");
  }
});

test.each([
  ["return server == redis", /nonexistent global variable 'server'/, /^1$/],
  ["return redis.pcall('xread', 'block', 0, 'streams', 's', '$')", /not allowed with BLOCK option/, /^\(nil\)$/],
  ["return redis.pcall('blpop', 'list', 0)", /not allowed from script/, /^\(nil\)$/],
  ["return redis.pcall('waitaof', 0, 1, 0)", /not allowed from script/, /^\[0 0\]$/],
  ["return redis.pcall('fcall', 'f', 0)", /Unknown Redis command/, /not allowed from script/],
  ["return redis.acl_check_cmd('clusterscan', 0)", /Invalid command passed/, /^1$/],
])("an entry of level 2 keeps what release 0.2.0 did: %s", (script, ...expected) => {
  for (const [at, level] of [2, 3].entries()) {
    const replica = new Replica(level);
    const replies: Reply[] = [];
    const entry = replica.entryOf(specOf("eval"), [script, "0"].map(latin1Bytes));
    replica.machine.apply(entry, { reply: (_position, reply) => replies.push(reply) });
    expect(shown(replies[0] as Reply)).toMatch(expected[at] as RegExp);
  }
});

test("a session stores the same bytes for a script's reply on the replica that traces the script", () => {
  const [untraced, traced] = [false, true].map((isTracing) => {
    const replica = new Replica(3);
    replica.isTracing = isTracing;
    const out = new ByteWriter();
    encodeReply(out, replica.eval("return redis.call('set', 'k', 'v')"));
    return out.copy();
  });
  expect(traced).toEqual(untraced);
});

test.each([...Object.values(SESSION_ERROR), INDETERMINATE.kind])(
  "from level 3 on, a script cannot return the error %s, on which a forwarding node acts",
  (kind) => {
    for (const script of [`return {err = '${kind} mine'}`, `error({err = '${kind} mine'})`]) {
      expect(new Replica(2).eval(script)).toMatchObject({ kind });
      expect(shown(new Replica(3).eval(script))).toContain(`(error) ERR ${kind} mine`);
    }
  },
);

test.each(["TRYAGAIN", "CLUSTERDOWN", "LOADING", "MOVED", "ASK", "READONLY", "MASTERDOWN", "EXECABORT"])(
  "from level 10 on, a script cannot return the error %s, on which clients run it again",
  (kind) => {
    for (const script of [`return {err = '${kind} mine'}`, `error({err = '${kind} mine'})`]) {
      expect(new Replica(9).eval(script)).toMatchObject({ kind });
      expect(shown(new Replica(10).eval(script))).toContain(`(error) ERR ${kind} mine`);
    }
  },
);

test("read-only scripts get different random numbers although nothing is written between them", () => {
  const { machine } = new Replica(3);
  const args = ["return math.random(1e9)", "0"].map(latin1Bytes);
  const draw = (seed: number): string =>
    shown(machine.reads.run(specOf("eval_ro"), slot(7), args, 0, Number.POSITIVE_INFINITY, seed) as Reply);
  expect(new Set([1, 2, 3].map(draw)).size).toBe(3);
});

test.each([
  [2, "[2 1]"],
  [3, "[1 0]"],
])(
  "at level %i, DBSIZE in a script that replaces and deletes the only key, which has expired, is %s",
  (level, sizes) => {
    const replica = new Replica(level);
    replica.eval("redis.call('set', 'k', 'old', 'px', 1)");
    const script = `redis.call('set', 'k', 'new') local replaced = redis.call('dbsize')
    redis.call('del', 'k') return {replaced, redis.call('dbsize')}`;
    expect(shown(replica.eval(script))).toBe(sizes);
  },
);
