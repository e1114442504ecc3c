import { expect } from "vitest";
import { groupId, latin1Bytes, SLOT_COUNT, slot } from "../../packages/server/src/core/base/index.ts";
import { type CommandSpec, indexCatalog } from "../../packages/server/src/core/execution/commands/index.ts";
import { shown } from "../../packages/server/src/core/execution/commands/testing/rows.ts";
import { Opcode } from "../../packages/server/src/core/execution/state-machine/index.ts";
import { parseDefinition } from "../../packages/server/src/core/search/index.ts";
import { inScript, type Recorder } from "./recorder.ts";

const bytesOf = (line: string): Uint8Array[] => line.split(" ").map((word) => latin1Bytes(word));

/** Every change of the definitions of indexes, and a move of slots to a shard that has missed one. */
export function indexDefinitions(recorder: Recorder): void {
  const { cluster } = recorder;
  const change = (spec: CommandSpec, args: readonly Uint8Array[]): void => {
    let reply = "no reply";
    cluster.submit({ spec, slot: slot(0), args }, (given) => (reply = shown(given)));
    cluster.runUntilIdle();
    expect.soft(reply, spec.name).toBe("OK");
    recorder.operation(indexCatalog.describe.opcode, []);
  };
  const create = (line: string): void => change(indexCatalog.create, parseDefinition(bytesOf(line)).args);
  const giveAllTo = (group: number): void => {
    cluster.reshard([{ from: 0, to: SLOT_COUNT - 1, group: groupId(group) }]);
    cluster.finishMoves();
  };
  create("flushed schema t tag");
  change(indexCatalog.dropAll, []);
  create("hashes prefix 1 h: schema t tag n numeric sortable s text weight 2 g geo");
  create("dropped schema t tag");
  create("scored score_field rank schema s text");
  change(indexCatalog.alter, bytesOf("hashes 2 added tag *"));
  for (const alias of ["live", "old"]) change(indexCatalog.aliasAdd, bytesOf(`${alias} dropped *`));
  change(indexCatalog.aliasUpdate, bytesOf("live hashes *"));
  change(indexCatalog.aliasDelete, bytesOf("old *"));
  change(indexCatalog.drop, bytesOf("dropped *"));
  giveAllTo(1);
  create("documents on json prefix 1 j: schema $.v as v vector flat 6 type float32 dim 2 distance_metric l2");
  giveAllTo(2);
  expect.soft(shown(recorder.operation(indexCatalog.list.opcode, []))).toContain("documents");
  // An index must not change the reply or the charge of a write to its keys.
  for (const line of ["hset h:1 t x n 1", "hset h:1 n none", 'json.set j:1 $ {"v":[1,2]}', "del h:1", "set j:1 x"])
    recorder.log(line);
  for (const line of ["ft.search hashes *", "sherd.view"])
    recorder.expect(inScript(line.split(" ")), "not allowed from script");
}

/** The messages of a script, a commit record and a publish record, which the groups count. */
export function numberedMessages(recorder: Recorder): void {
  const script = "for _, key in ipairs(KEYS) do redis.call('set', key, 1) redis.call('publish', 'c', key) end return 7";
  recorder.expect(["eval", script, "1", "b"], "7");
  expect.soft(recorder.cluster.run(["eval", script, "2", "a", "b"])).toBe("7");
  const record = Buffer.from("02" + "0500000000000000" + "0100000000000000", "hex");
  expect.soft(shown(recorder.operation(Opcode.recordPublish, [record]))).toBe("OK");
}

/** Scans of pages that the same script or transaction has written. */
export function bufferedPages(recorder: Recorder): void {
  const fill = "for i = 1, 600 do redis.call('zadd', KEYS[1], i, i .. ('x'):rep(100)) end";
  const scan = "return #redis.call('zscan', KEYS[1], 0, 'count', 9999)[2]";
  recorder.expect(["eval", `${fill} ${scan}`, "1", "script"], "1200");
  const exec = [
    ["eval", fill, "1", "exec"],
    ["zscan", "exec", "0", "count", "9999", "match", "600x*"],
  ];
  recorder.expect({ exec }, "600x");
}
