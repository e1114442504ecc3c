import { latin1Bytes, type NodeId, observeCoverage, slot } from "sherd/core/base";
import { type CommandSpec, commandByName, type Reply } from "sherd/core/execution/commands";
import { expect, test } from "vitest";
import { NEARLY_FULL_BYTES } from "./faults/disk-faults.ts";
import { replaceMethods, type SimHost } from "./node/index.ts";
import { Scenario } from "./testing/scenario.ts";

const SLOT_OF_K = slot(7629);

/** Sends a command on the key `k` to a node. The result holds the raw reply once it has arrived. */
function ask(to: SimHost, name: "set" | "get" | "del" | "incr"): { reply: Reply | undefined } {
  const answer: { reply: Reply | undefined } = { reply: undefined };
  const args = (name === "set" ? ["k", "v"] : ["k"]).map(latin1Bytes);
  const spec = commandByName(latin1Bytes(name)) as CommandSpec;
  const complete = (reply: Reply): void => {
    expect(answer.reply).toBeUndefined();
    answer.reply = reply;
  };
  to.process?.run(() =>
    to.node?.execute({ spec, args, slot: SLOT_OF_K, redirect: false, allowStale: false, complete }),
  );
  return answer;
}

const OK = { type: "simple", text: "OK" };

test("a leader whose disk is nearly full refuses a forwarded write at once, keeps its shard, and takes deletes", () => {
  const scenario = new Scenario(11n);
  const leader = scenario.leader();
  const [other] = scenario.others(leader) as [SimHost];
  const before = ask(other, "set");
  scenario.waitUntil("it is written", () => before.reply !== undefined);
  expect(before.reply).toEqual(OK);
  // All disks are affected, so no other node would be a better leader.
  for (const { disk } of [...scenario.others(leader), leader]) {
    disk.capacityBytes = disk.usedBytes() + NEARLY_FULL_BYTES;
    scenario.runFor(2_000);
  }
  const answers = [ask(other, "set"), ask(other, "del"), ask(other, "set")];
  scenario.runFor(100);
  expect(answers.map(({ reply }) => reply)).toEqual([
    expect.objectContaining({ kind: "MISCONF" }),
    { type: "integer", value: 1 },
    expect.objectContaining({ kind: "MISCONF" }),
  ]);
  scenario.runFor(5_000);
  expect(scenario.leaders()).toEqual([leader]);
  leader.disk.capacityBytes = Number.POSITIVE_INFINITY;
  scenario.waitUntil("it has noticed", () => leader.node?.diskFull === false);
  const after = ask(other, "set");
  scenario.runFor(100);
  expect(after.reply).toEqual(OK);
});

test("a node whose disk is nearly full forwards to a leader that has room", () => {
  const scenario = new Scenario(12n);
  const [full] = scenario.others(scenario.leader()) as [SimHost];
  if (full.node !== undefined) full.node.diskFull = true;
  const write = ask(full, "set");
  scenario.runFor(100);
  expect(write.reply).toEqual(OK);
});

/** The messages of forwarded commands, with their opcode changed as if a node of another version had sent them. */
const FORWARD = 3;
const OPCODE_AT = 1 + 8 + 4;
const UNKNOWN_OPCODE = 0x7abc;

test("a leader that does not know a forwarded command says so at once; the session goes on", () => {
  let rewrite = false;
  const scenario = new Scenario(13n, {
    sabotage: {
      links: (links) =>
        replaceMethods(links, {
          send(to: NodeId, message: Uint8Array) {
            const view = new DataView(message.buffer, message.byteOffset);
            // The message that opens the session stays unchanged.
            if (rewrite && message[0] === FORWARD && view.getUint16(OPCODE_AT, true) < 0xff00) {
              view.setUint16(OPCODE_AT, UNKNOWN_OPCODE, true);
            }
            links.send(to, message);
          },
        }),
    },
  });
  const [other] = scenario.others(scenario.leader()) as [SimHost];
  rewrite = true;
  const [set, get] = [ask(other, "set"), ask(other, "get")];
  scenario.runFor(100);
  expect(set.reply).toMatchObject({ kind: "ERR", text: expect.stringContaining(`command ${UNKNOWN_OPCODE}`) });
  expect(get.reply).toMatchObject({ kind: "ERR" });
  rewrite = false;
  const write = ask(other, "set");
  scenario.runFor(100);
  expect(write.reply).toEqual(OK);
});

test("a duplicate of a forwarded write has no effect, even long after its reply was acknowledged", () => {
  const sent: { readonly send: () => void; readonly bytes: Uint8Array }[] = [];
  const scenario = new Scenario(14n, {
    sabotage: {
      links: (links) =>
        replaceMethods(links, {
          send(to: NodeId, message: Uint8Array) {
            const bytes = message.slice();
            if (bytes[0] === FORWARD) sent.push({ send: () => links.send(to, bytes.slice()), bytes });
            links.send(to, message);
          },
        }),
    },
  });
  const [other] = scenario.others(scenario.leader()) as [SimHost];
  const counted = (): unknown => {
    const answer = ask(other, "incr");
    scenario.runFor(100);
    return answer.reply;
  };
  expect(counted()).toEqual({ type: "integer", value: 1 });
  const first = sent.findLast(({ bytes }) => new DataView(bytes.buffer).getUint16(OPCODE_AT, true) < 0xff00);
  expect(counted()).toEqual({ type: "integer", value: 2 });
  expect(counted()).toEqual({ type: "integer", value: 3 });
  const seen: string[] = [];
  observeCoverage((name) => seen.push(name));
  other.process?.run(() => {
    first?.send();
    other.node?.env.requestIteration();
  });
  scenario.runFor(100);
  observeCoverage(undefined);
  expect(seen).toContain("session: duplicate of an acknowledged command");
  expect(counted()).toEqual({ type: "integer", value: 4 });
});
