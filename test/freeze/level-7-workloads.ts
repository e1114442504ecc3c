import { expect } from "vitest";
import { groupId, latin1Bytes } from "../../packages/server/src/core/base/index.ts";
import { commandsByOpcode, restrictedScript } from "../../packages/server/src/core/execution/commands/index.ts";
import { shown } from "../../packages/server/src/core/execution/commands/testing/rows.ts";
import { Opcode } from "../../packages/server/src/core/execution/state-machine/index.ts";
import {
  COUNTER_MAX,
  changeHead,
  nextPage,
  nextStreamNumber,
} from "../../packages/server/src/core/execution/state-machine/testing/old-values.ts";
import { type Parsed, parse } from "../../packages/server/src/core/replication/coordinator/testing/cluster.ts";
import { inScript, type Recorder } from "./recorder.ts";

/** Loaded scripts that a small limit evicts, and entries of KEYS that are longer than a key. */
export function loadedScripts(recorder: Recorder): void {
  const { opcode } = commandsByOpcode.find(({ name }) => name === "script|load")!;
  const shas: string[] = [];
  for (let n = 0; n < 8; n += 1) {
    shas.push(shown(recorder.operation(opcode, [latin1Bytes(`return ${n}`)])).slice(1, -1));
    recorder.expect(["evalsha", shas[0]!, "0"], "0");
  }
  for (const sha of shas) recorder.log(["evalsha", sha, "0"]);
  const data = "d".repeat(20_000);
  recorder.expect(["eval", "return #KEYS[2]", "2", "k", data], "20000");
  recorder.expect(["eval", "return redis.pcall('set', KEYS[2], 1)", "2", "k", data], "ERR");
}

/** SCAN in scripts, with the setting `paged-scans` and without it. */
export function pagedScans(recorder: Recorder): void {
  recorder.log(["eval", "for i = 1, 1500 do redis.call('set', 'k' .. i, 1) end", "0"]);
  for (const line of ["0", "0 count 1200", "9000 match k1*", "0 type hash", "x"]) {
    const command = inScript(["scan", ...line.split(" ")]);
    const { spec, slot: at, args } = parse(command) as Parsed;
    const paged = restrictedScript(spec, args, "", false, true);
    recorder.operation(paged.spec.opcode, paged.args, at);
    recorder.log(command);
  }
}

/** Scripts that publish, alone and in a transaction. A session stores their replies, and repeats them. */
export function publishingScripts(recorder: Recorder): void {
  const script = ["eval", "redis.call('publish', 'c', 'm') redis.call('spublish', 'c', ('x'):rep(5000)) return 0", "0"];
  const session = Number(shown(recorder.operation(Opcode.sessionOpen, [])));
  for (const [at, job] of [script, { exec: [script, ["incr", "n"]] }].entries()) {
    const circumstances = { session: { session, sequence: at + 1, ackedBelow: 1 } };
    for (let attempt = 0; attempt < 2; attempt += 1) recorder.expect(job, "0", circumstances);
  }
}

/** Counters that wrap around. No log can hold the commands that age them, so a move brings the keys into the log. */
export function wrappedCounters(recorder: Recorder): void {
  const { cluster } = recorder;
  const long = (n: number): string => String(n).padStart(1_100, "v");
  const grow = (n: number): void => {
    recorder.log(["rpush", "{b}list", ...Array.from({ length: 20 }, (_, at) => long(n + at))]);
    recorder.log(["xadd", "{b}stream", "*", "f", long(n)]);
    recorder.expect(`xgroup create {b}stream g${n} 0`, "OK");
    recorder.expect(`xreadgroup group g${n} c${n} streams {b}stream >`, "{b}stream");
  };
  grow(0);
  const at = (parse(["get", "b"]) as Parsed).slot;
  const { keyspace, machine } = cluster.shardOf(at);
  changeHead(keyspace, at, "{b}list", nextPage(COUNTER_MAX - 5));
  changeHead(keyspace, at, "{b}stream", nextStreamNumber(COUNTER_MAX - 1));
  keyspace.setAppliedIndex(machine.applied.index);
  cluster.reshard([{ from: 0, to: 4_000, group: groupId(2) }]);
  cluster.finishMoves();
  expect.soft(cluster.shardOf(at).group).toBe(2);
  for (let n = 1; n < 4; n += 1) grow(n);
  recorder.expect(inScript(["llen", "{b}list"]), "80");
  recorder.log(inScript(["xinfo", "stream", "{b}stream", "full"]));
}
