import { bytesEqual, latin1Bytes, observeCoverage, slot } from "sherd/core/base";
import { LARGE_REPLY_LIMITS } from "sherd/core/execution/admission";
import { bulk, type CommandSpec, commandByName, OK, type Reply, replyMemoryBytes } from "sherd/core/execution/commands";
import { expect, onTestFinished, test } from "vitest";
import type { SimHost } from "./node/index.ts";
import { Scenario } from "./testing/scenario.ts";

const SLOT_OF_K = slot(7629);
const VALUE = Uint8Array.from({ length: 20_000 }, (_, at) => at % 251);
const LIMITS = { ...LARGE_REPLY_LIMITS, largeBytes: 1_000, pieceBytes: 100, memoryBytesMax: 30_000 };

interface Answer {
  reply: Reply | undefined;
}

/** Sends a command on the key `k` to a node. */
function ask(to: SimHost, name: string, ...more: Uint8Array[]): Answer {
  const answer: Answer = { reply: undefined };
  const spec = commandByName(latin1Bytes(name)) as CommandSpec;
  const args = [latin1Bytes("k"), ...more];
  const complete = (reply: Reply): void => {
    expect(answer.reply).toBeUndefined();
    answer.reply = reply;
  };
  to.process?.run(() =>
    to.node?.execute({ spec, args, slot: SLOT_OF_K, redirect: false, allowStale: false, complete }),
  );
  return answer;
}

function begin(seed: bigint): { scenario: Scenario; leader: SimHost; other: SimHost; probes: string[] } {
  const scenario = new Scenario(seed, { sizes: { replies: LIMITS } });
  const leader = scenario.leader();
  const [other] = scenario.others(leader) as [SimHost];
  const written = ask(other, "set", VALUE);
  scenario.waitUntil("the value is written", () => written.reply !== undefined);
  const probes: string[] = [];
  observeCoverage((name) => probes.push(name));
  onTestFinished(() => observeCoverage(undefined));
  return { scenario, leader, other, probes };
}

const isValue = (reply: Reply | undefined): boolean => reply?.type === "bulk" && bytesEqual(reply.bytes, VALUE);

const heldBy = ({ node }: SimHost): number => node?.admission.replies.bytes ?? 0;

const keptRowsOf = ({ node }: SimHost, { group }: Scenario): string[] => {
  const replica = node?.replicaOf(group);
  replica?.stateMachine.saveSystemRows();
  return replica?.keyspace.systemNames("kept-") ?? [];
};

test("many large forwarded reads all arrive, while both nodes stay within their memory", () => {
  const { scenario, leader, other, probes } = begin(1n);
  const answers = Array.from({ length: 8 }, () => ask(other, "get"));
  let peak = 0;
  scenario.waitUntil("all have replies", () => {
    peak = Math.max(peak, heldBy(leader), heldBy(other));
    return answers.every(({ reply }) => reply !== undefined);
  });
  for (const { reply } of answers) expect(isValue(reply)).toBe(true);
  expect(peak).toBe(2 * replyMemoryBytes(bulk(VALUE)));
  expect(probes).toContain("replica: read waits for reply memory");
  scenario.runFor(100);
  expect([heldBy(leader), heldBy(other)]).toEqual([0, 0]);
});

test("later writes do not wait for a large reply, and the shard drops it when it has been received", () => {
  const { scenario, other } = begin(2n);
  const taken = ask(other, "getdel");
  const later = ask(other, "set", latin1Bytes("v"));
  scenario.waitUntil("the later write has its reply", () => later.reply !== undefined);
  expect([later.reply, taken.reply]).toEqual([OK, undefined]);
  expect(keptRowsOf(scenario.leader(), scenario).length).toBeGreaterThan(200);
  scenario.waitUntil("the large reply has arrived", () => taken.reply !== undefined);
  expect(taken.reply).toSatisfy(isValue);
  scenario.runFor(500);
  for (const host of scenario.cluster.hosts) expect(keptRowsOf(host, scenario)).toEqual([]);
});

test.each(["get", "getdel"])(
  "the large reply of %s arrives although the leader is lost during the transfer",
  (name) => {
    const { scenario, leader, other, probes } = begin(3n);
    const answer = ask(other, name);
    scenario.waitUntil("the transfer has begun", () => heldBy(other) > 0);
    scenario.runFor(5);
    leader.process?.crash("process");
    scenario.waitUntil("the reply has arrived", () => answer.reply !== undefined);
    expect(answer.reply).toSatisfy(isValue);
    expect(probes).toContain("forward: large reply lost");
    scenario.runFor(500);
    expect([heldBy(other), keptRowsOf(other, scenario)]).toEqual([0, []]);
  },
);
