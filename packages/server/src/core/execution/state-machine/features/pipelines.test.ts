import { expect, test } from "vitest";
import { type Level, slot } from "../../../base/index.ts";
import { CONFLICT, NEEDS_COORDINATOR, OK, type Reply } from "../../commands/index.ts";
import { type DecodedCommand, NO_PIPELINE } from "../entry.ts";
import { Replica } from "../testing/replica.ts";
import { PipelineOrderFeature } from "./pipelines.ts";

const stateOf = ({ keyspace }: Replica, level: Level = 5) => ({ keyspace, level: { current: level } });

/** Applies a command of the pipeline as the apply loop would. `reply` is what the command answers if it runs. */
function apply(pipelines: PipelineOrderFeature, pipelineId: number, reply: Reply = OK): Reply {
  const sessionHeader = { session: 0, sequence: 0, ackedBelow: 0, isFromClient: false };
  const command: DecodedCommand = {
    opcode: 2,
    slot: slot(0),
    ...sessionHeader,
    pipelineId,
    isDiskFull: false,
    isOverCeiling: false,
    memoryShare: 0,
    args: [],
  };
  const refusal = pipelines.before(command);
  if (refusal === undefined) pipelines.after(command, reply);
  return refusal ?? reply;
}

test.each([
  [4, NEEDS_COORDINATOR],
  [5, CONFLICT],
] as const)("at level %i, a refusal affects its own pipeline and no other", (level, refusal) => {
  const pipelines = new PipelineOrderFeature(stateOf(new Replica(0), level));
  expect(apply(pipelines, 7)).toBe(OK);
  apply(pipelines, 7, NEEDS_COORDINATOR);
  apply(pipelines, NO_PIPELINE, NEEDS_COORDINATOR);
  expect([7, 8, NO_PIPELINE, 7].map((pipelineId) => apply(pipelines, pipelineId))).toEqual([refusal, OK, OK, refusal]);
});

test("the oldest escalated pipeline is forgotten first, wherever a replica has restarted", () => {
  for (let restartAt = 1; restartAt <= 7; restartAt += 1) {
    const replica = new Replica(0);
    let pipelines = new PipelineOrderFeature(stateOf(replica), 3);
    for (let pipelineId = 1; pipelineId <= 7; pipelineId += 1) {
      apply(pipelines, pipelineId, NEEDS_COORDINATOR);
      if (pipelineId !== restartAt) continue;
      pipelines.save({ put: (name, bytes) => replica.keyspace.putSystem(name, bytes), remove: () => undefined });
      pipelines = new PipelineOrderFeature(stateOf(replica), 3);
    }
    expect([1, 2, 3, 4, 5, 6, 7].filter((pipelineId) => apply(pipelines, pipelineId) !== OK)).toEqual([5, 6, 7]);
  }
});
