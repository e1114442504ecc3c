import { expect } from "vitest";
import { groupId, slot } from "../../packages/server/src/core/base/index.ts";
import { encodeFence, SET_FENCE } from "../../packages/server/src/core/execution/commands/index.ts";
import { FINISH } from "../../packages/server/src/core/execution/state-machine/index.ts";
import { inScript, type Recorder } from "./recorder.ts";

/** Writes that meet a prepared fence, a fence, a fence after a move of slots, and the lifted fence of a standby. */
export function fences(recorder: Recorder): void {
  const { cluster } = recorder;
  const submit = (version: number, isFenced: boolean, isStandby: boolean): void =>
    cluster.submit({ spec: SET_FENCE, slot: slot(0), args: [encodeFence({ version, isFenced, isStandby })] }, (reply) =>
      expect.soft(reply.type).toBe("array"),
    );
  submit(1, true, false);
  cluster.runUntilIdle(FINISH);
  recorder.log("set a prepared");
  cluster.runUntilIdle();
  for (const command of ["set a 1", "del b", inScript(["get", "b"]), { exec: [["incr", "a"]] }])
    recorder.expect(command, "READONLY");
  expect.soft(cluster.run("mset a 1 b 2")).toContain("READONLY");
  cluster.reshard([{ from: 0, to: 4_000, group: groupId(2) }]);
  cluster.finishMoves();
  recorder.expect("set b moved", "READONLY");
  submit(2, false, true);
  cluster.runUntilIdle();
  recorder.expect("set b standby", "OK");
  recorder.expect(inScript(["sherd.standby", "writer"]), "not allowed from script");
}
