import { expect } from "vitest";
import { ByteWriter, latin1, latin1Bytes, slot } from "../../packages/server/src/core/base/index.ts";
import { repetitionArgument } from "../../packages/server/src/core/execution/commands/families/scripting/functions.ts";
import {
  allCommands,
  commandsByOpcode,
  type Reply,
  slotOfKey,
  transactions,
} from "../../packages/server/src/core/execution/commands/index.ts";
import { shown } from "../../packages/server/src/core/execution/commands/testing/rows.ts";
import { pickedScripts } from "../../packages/server/src/core/execution/scripting/testing/picked-scripts.ts";
import { encodeEvictionCondition } from "../../packages/server/src/core/execution/state-machine/eviction/format.ts";
import { LOWERING_CODEC } from "../../packages/server/src/core/execution/state-machine/features/log-time-format.ts";
import { Opcode } from "../../packages/server/src/core/execution/state-machine/index.ts";
import { encodeFieldsMax } from "../../packages/server/src/core/execution/state-machine/internal-commands.ts";
import { bytesFrom, rdbString, withTrailer } from "../../packages/server/src/core/rdb/testing/payloads.ts";
import { inScript, type Recorder } from "./recorder.ts";

const DOCUMENT =
  '[{"id":1,"t":["x","y"],"a-b":1,"a/b":2,"s":"Ab"},{"id":2,"t":["x"],"id%2":0,"n":{"id":2.0}},{"t":[]}]';

/** Level 4 reads arithmetic as part of a name, and compares an operand with several values as if it had none. */
const FILTERS =
  String.raw`@.id%2!=0;@.id%2==0;@.id % 2 != 0;@.id+1==2;@.id+1!=2;@.id-1!=0;@.id - 1==0;@.id/2!=1;@.id*2==2
@.id^1!=0;@.id~1;!@.id+1;@.id==1+1;@.id!=$[0].id+1;@.id+@.id!=2;-@.id==-1;@.a-b==1;@.a/b==2;@['id%2']==0
@.t[*]=="x";@.t[*]!="x";"y"==@.t[*];@.t.*>"a";@.t[0,1]=="x";@.t[0:]=="y";@..id==2;@.id==$[*].id;@.t[*]=~"x";@.t[*]
@.t[?(@=="y")];@.t.length>1;@.t.length!=1;@.t.length()>1;length(@.t)>1;@.id in [1];@.t==["x"];@.id===1;@.id=1;@.id<>1
@.s=~"(?i)^a\w$";@.s=~/A/;@.s=~"(";@.s=~@.s;@.id>=1&&@.id<2||!(@.id);@.no==@.none;@.no!=null;true`.split(/[;\n]/);
const PATHS = [
  ...FILTERS.map((filter) => `$[?(${filter})]`),
  ...`$[?@.id%2!=0] .[?(@.id%2!=0)] $..[?(@.id+1!=2)] $[0].id+1 $[1].id%2 $[0].a-b $[0].a/b $[0].t.length $[0].id~ $[0].t^
  $[0].id|t $[(@.length-1)] $[::-1] $[::2] $[0,0] $..t[-1] $.. $. $id [0].t .[0].no . $[0]['id','s']`.split(/\s+/),
];

/** Paths of every kind, including those that a release misreads or refuses, and the limits of documents. */
export function jsonPaths(recorder: Recorder): void {
  for (const path of PATHS) {
    const remove = ["json.del", "d", path];
    for (const command of [["json.get", "d", path], ["json.set", "d", path, "7"], remove, inScript(remove)]) {
      recorder.expect(["json.set", "d", "$", DOCUMENT], "OK");
      recorder.log(command);
      recorder.log("json.get d");
    }
  }
  for (const line of ['set d $ {"a":1}', "del d $.a", "set d $.b 1", "get d"]) recorder.log(`json.${line}`);
  const paths = [
    ...[65_534, 65_535].map((bytes) => `$.${"a".repeat(bytes)}`),
    ...[31, 32].map((depth) => `$[?${"(".repeat(depth)}@${")".repeat(depth)}]`),
    ...[64, 65].map((patterns) => `$[?@${'||@=~"a"'.repeat(patterns)}]`),
    ...[4_096, 4_097].map((bytes) => `$[?@=~"${"a".repeat(bytes)}"]`),
  ];
  recorder.expect("json.set d $ [1]", "OK");
  for (const path of paths) recorder.log(["json.get", "d", path]);
  const nested = [128, 129].map((depth) => "[".repeat(depth) + "]".repeat(depth));
  const large = JSON.stringify(Array.from({ length: 1_100 }, (_, id) => ({ id, text: "x".repeat(1_000) })));
  for (const text of [...nested, "[1e400]", "[-0,1E2,1e-7]", '"\\ud800"', '"\xff"', '{"a":1,"a":2}', "[1,]", large]) {
    recorder.log(["json.set", "d", "$", text]);
    for (const line of ["numincrby d $[?(@.id>1090)].id 0.5", "arrpop d $ 0", "get d indent _ newline | space - $"])
      recorder.log(`json.${line}`);
  }
}

const itemsOf = (reply: Reply | undefined): readonly Reply[] => (reply?.type === "array" ? reply.items : []);

/** Logs an eviction of the key as it is now, or as it was `versionsAgo` earlier. */
export function evict(recorder: Recorder, name: string, needsTtl = false, versionsAgo = 0): string {
  const key = latin1Bytes(name);
  const at = slotOfKey(key);
  const [watched] = itemsOf(recorder.cluster.shardOf(at).read(transactions.watch, at, [key]));
  const version = Math.max(0, Number(shown(watched as Reply)) - versionsAgo);
  return shown(recorder.operation(Opcode.evictKey, [key, encodeEvictionCondition({ version, needsTtl })], at));
}

/** Scripts above the ceiling and on a full disk, and the sizes and evictions of sparse values. */
export function ceiling(recorder: Recorder): void {
  const bodies = [
    "'set','new','v'",
    "'set','old','1234'",
    "'set','old','12345'",
    "'get','old'",
    "'bf.add','new','x'",
    "'json.set','new','$','1'",
    "'rpoplpush','list','new'",
  ].flatMap((args) =>
    ["return redis.call", "return redis.pcall", "redis.call('del','list') return redis.call"].map(
      (start) => `${start}(${args})`,
    ),
  );
  const reset = { exec: ["del new list", "set old 0000", "rpush list x"].map((line) => line.split(" ")) };
  for (const [flag, error] of [
    ["isOverCeiling", "OOM"],
    ["isDiskFull", "MISCONF"],
  ] as const) {
    const circumstances = { [flag]: true };
    for (const header of ["", "#!lua\n", "#!lua flags=allow-oom\n", "#!lua flags=no-writes\n"]) {
      for (const body of bodies) {
        const script = ["eval", header + body, "0"];
        for (const job of [script, { exec: [["del", "old"], script, ["exists", "new"]] }]) {
          recorder.log(reset);
          recorder.log(job, circumstances);
        }
      }
    }
    recorder.expect(inScript(["set", "refused", "v"]), error, circumstances);
    recorder.log("set accepted v", circumstances);
  }
  for (const key of ["evicted", "kept"]) {
    recorder.expect(`bf.reserve ${key}:bloom 0.01 100000000`, "OK");
    recorder.expect(`bf.add ${key}:bloom one`, "true");
    recorder.expect(`setrange ${key}:string 100000000 x`, "100000001");
  }
  for (const key of ["evicted:bloom", "evicted:string"]) {
    for (const name of ["memory usage", "object idletime", "object freq", "bf.info"]) recorder.log(`${name} ${key}`);
    expect.soft([evict(recorder, key, true), evict(recorder, key, false, 1)]).toEqual(["0", "0"]);
    recorder.log(`expire ${key} 600`);
    expect.soft([evict(recorder, key, true), evict(recorder, key)]).toEqual(["1", "0"]);
  }
  for (const iterator of [0, 1]) recorder.log(`bf.scandump kept:bloom ${iterator}`);
  recorder.operation(Opcode.collectPages, []);
}

/** What a script can observe of Lua and of each command, with the fewest arguments and with too few. */
export function scripts(recorder: Recorder): void {
  for (const script of pickedScripts) recorder.log(["eval", script, "1", "{k}a", "one", "2"]);
  for (const { name, arity } of allCommands.flatMap((spec) => [spec, ...(spec.subcommands ?? [])])) {
    const words = name.split("|");
    const ones = Array.from({ length: Math.abs(arity) - words.length }, () => "1");
    recorder.log(inScript(words));
    recorder.log({ exec: [["del", "1"], inScript([...words, ...ones])] });
  }
}

const LIBRARY = `#!lua name=library
local function call(_, args) return redis.pcall(unpack(args)) end
redis.register_function('plain', call)
redis.register_function{function_name='oom', callback=call, flags={'allow-oom'}}
redis.register_function{function_name='reads', callback=call, flags={'no-writes'}}`;

/** Functions, cached scripts, and payloads of the RDB versions around those that are accepted. */
export function functionsAndPayloads(recorder: Recorder): void {
  const specOf = (name: string) => commandsByOpcode.find((spec) => spec.name === name)!;
  const internal = (name: string, ...args: readonly string[]): Reply =>
    recorder.operation(specOf(name).opcode, args.map(latin1Bytes));
  const onCoordinator = (name: string, ...args: readonly string[]): void => {
    recorder.cluster.submit(
      { spec: specOf(name), slot: slot(0), args: [repetitionArgument(false), ...args.map(latin1Bytes)] },
      () => undefined,
    );
    recorder.cluster.runUntilIdle();
  };
  const sha = shown(internal("script|load", "return redis.pcall(unpack(ARGV))")).slice(1, -1);
  for (const version of [9, 12, 13, 14, 15, 16, 79, 80, 81, 82]) {
    const payload = (type: number, text: string): string =>
      latin1(withTrailer(bytesFrom(type, rdbString(text)), version));
    const restore = ["restore", `version-${version}`, "0", payload(0, "value"), "replace"];
    for (const command of [restore, inScript(restore)]) recorder.log(command);
    onCoordinator("function|restore", payload(0xf5, LIBRARY), "replace");
  }
  recorder.expect("fcall plain 0 get version-9", "value");
  for (const call of [
    "fcall plain",
    "fcall oom",
    "fcall reads",
    "fcall_ro reads",
    `evalsha ${sha}`,
    `evalsha_ro ${sha}`,
  ]) {
    for (const circumstances of [{}, { isOverCeiling: true }, { isDiskFull: true }])
      for (const line of ["incr count", "get count"]) recorder.log(`${call} 0 ${line}`, circumstances);
  }
  for (const name of ["function|list", "function|dump", "script|flush"]) internal(name);
  onCoordinator("function|delete", "library");
}

/** Writes that run in steps, batched transfers, sessions, expiry and a lowered log time. */
export function operations(recorder: Recorder): void {
  const numbers = Array.from({ length: 2_200 }, (_, at) => `${(at * 7) % 2_200}`);
  for (const name of ["sadd", "hset", "zadd", "rpush"]) {
    recorder.log([name, name, ...numbers]);
    recorder.log([name, `small-${name}`, ...numbers.slice(0, 6)]);
    const [dump] = itemsOf(recorder.log(`sherd.mdump small-${name}`));
    const value = dump?.type === "bulk" ? latin1(dump.bytes) : "";
    recorder.expect(["sherd.mrestore", "nx", `new-${name}`, value, name, value, "bad", "?"], "[1 0 -1]");
  }
  for (const line of [
    "zunionstore union 2 sadd zadd",
    "sdiffstore diff sadd small-sadd",
    "zdiffstore rest 2 zadd small-zadd",
    "zintercard 2 zadd sadd",
    "zrangebyscore zadd 5 90",
    "zrevrangebyscore zadd 90 5",
    "bzpopmin zadd 0",
    "blpop rpush 0",
    "brpop rpush 0",
    "move rest 1",
    "sherd.dump hset valkey",
    "sort rpush store sorted",
    "zremrangebyrank union 5 2000",
    "ltrim rpush 1500 -1",
    "pexpireat diff 9007199254740992",
    "pexpire sadd 1",
    "hpexpire hset 1 fields 2 0 14",
  ])
    recorder.log(line);
  const { clock } = recorder.cluster;
  clock.nowMs += 86_400_000;
  const [set, hash] = [latin1Bytes("sadd"), latin1Bytes("hset")];
  recorder.operation(Opcode.expireKey, [set], slotOfKey(set));
  recorder.operation(Opcode.expireFields, [hash, encodeFieldsMax(1)], slotOfKey(hash));

  const base = new ByteWriter(8);
  base.u64(0);
  for (const isFromClient of [false, true]) {
    const session = Number(shown(recorder.operation(Opcode.sessionOpen, isFromClient ? [base.view()] : [])));
    for (const sequence of [1, 1, 2, 9])
      recorder.log("incr once", { session: { session, sequence, ackedBelow: 1, isFromClient } });
  }
  recorder.expect("set brief v px 1000", "OK");
  const lowering = { fromMs: clock.nowMs, toMs: clock.nowMs - 86_400_000, batchVersion: 0, slotsVersion: 0 };
  clock.nowMs = lowering.toMs;
  recorder.operation(Opcode.lowerTime, [LOWERING_CODEC.encode(lowering)]);
  recorder.expect("ttl brief", "86401");
  recorder.operation(Opcode.swap, [Uint8Array.of(0, 1)]);
  recorder.operation(Opcode.collectPages, []);
}
