/** A request that throws gets an error, and the other requests get correct results. */
import { encodeCommand } from "@sherd/client/protocol";
import { concatBytes, Glob, InvariantViolation, latin1Bytes, markFatal, SherdError } from "sherd/core/base";
import { LARGE_REPLY_LIMITS } from "sherd/core/execution/admission";
import { type CommandSpec, commandByName } from "sherd/core/execution/commands";
import { ReplyStream } from "sherd/core/execution/resp";
import { afterEach, expect, test, vi } from "vitest";
import { shown } from "../../packages/server/src/core/execution/commands/testing/rows.ts";
import { testLua } from "../../packages/server/src/core/execution/scripting/testing/lua.ts";
import { ContainedExceptions } from "../../packages/server/src/core/node/contained-exceptions.ts";
import { PlantedException } from "../../packages/sim/src/node/index.ts";
import { runSeed } from "../../packages/sim/src/run.ts";
import { Scenario } from "../../packages/sim/src/testing/scenario.ts";
import { THROWING_REQUESTS } from "../../packages/sim/src/throwing-requests.ts";
import { ClientConnection } from "../../packages/sim/src/workload/connection.ts";

const RUN = { profile: THROWING_REQUESTS, steps: 0, nodes: 3, shards: 3 };
const FAILED: unknown = expect.stringContaining("SHERD_INTERNAL_ERROR");

afterEach(() => void vi.restoreAllMocks());

const specOf = (name: string) => commandByName(latin1Bytes(name)) as Required<CommandSpec>;

function fail(): never {
  throw new PlantedException("planted mistake");
}

/** Sends a pipeline on a new connection to a follower. */
function ask(scenario: Scenario, ...lines: readonly string[]): string[] {
  const { world } = scenario;
  const replies: string[] = [];
  const connection = ClientConnection.open(world, world.random, scenario.others(scenario.leader())[0]!, false, {
    onReply: (reply) => replies.push(shown(reply)),
    onBroken: () => {},
    onDestroyed: () => replies.push("closed"),
  });
  connection?.send(concatBytes(lines.map((line) => encodeCommand(line.split(" ") as [string]))));
  scenario.waitUntil("the replies", () => replies.length >= lines.length);
  return replies;
}

test("requests that throw get an error, and the others get correct results", () => {
  const { violation, operations } = runSeed({ ...RUN, seed: 1n });
  expect(violation).toBeUndefined();
  expect(operations).toBeGreaterThan(200);
});

test("an exception that was not planted fails a simulation", () => {
  vi.spyOn(specOf("strlen"), "run").mockImplementation(() => {
    throw new TypeError("a real bug");
  });
  expect(() => ask(new Scenario(1n), "strlen a")).toThrow(/a node does not throw.*a real bug/);
});

test("a check that throws aborts its transaction, and ends neither the client's node nor the leader", () => {
  const scenario = new Scenario(1n);
  const check = vi.spyOn(specOf("incrby"), "check").mockImplementation(fail);
  const aborted: unknown = expect.stringContaining("EXECABORT");
  expect(ask(scenario, "multi", "incr a", "incrby a 5", "exec").slice(2)).toEqual([FAILED, aborted]);
  check.mockReturnValueOnce(undefined);
  expect(ask(scenario, "incrby a 5", "incr a")).toEqual([FAILED, "1"]);
  expect(scenario.leader().node?.inspect().internalErrors).toBe(1);
  vi.spyOn(specOf("sintercard"), "keysIn").mockImplementation(fail);
  expect(ask(scenario, "command getkeys sintercard 1 a")).toEqual([FAILED]);
});

test("a scan that throws gets an error, and a streamed reply that throws closes its connection", () => {
  const scenario = new Scenario(1n, {
    sizes: {
      replies: { ...LARGE_REPLY_LIMITS, largeBytes: 4096 },
    },
  });
  ask(scenario, "setrange a 8192 x");
  vi.spyOn(Glob.prototype, "matches").mockImplementation(fail);
  expect(ask(scenario, "scan 0 match a* count 100", "keys a*")).toEqual([FAILED, FAILED]);
  vi.spyOn(ReplyStream.prototype, "sendPiece").mockImplementation(fail);
  expect(ask(scenario, "get a")).toEqual(["closed"]);
  expect(ask(scenario, "exists a")).toEqual(["1"]);
});

test("a handler's assertion is contained and discards Lua, but a fault of the store is not contained", () => {
  const env = { monotonicMs: () => 0, log: vi.fn() };
  const exceptions = new ContainedExceptions({ env, self: { name: "a" }, scripts: testLua } as never);
  const { instance } = testLua.at(3);
  for (const _ of [1, 2]) exceptions.contain(new InvariantViolation("handler"), "read", "get");
  expect(testLua.at(3).instance === instance).toBe(false);
  const ofStore = new InvariantViolation("store");
  markFatal(ofStore);
  for (const error of [ofStore, new SherdError("SHERD_ENTRY_UNREADABLE", "")])
    expect(() => exceptions.contain(error, "read", "get")).toThrow(error);
  expect([exceptions.count, env.log.mock.calls.length]).toEqual([2, 1]);
});
