import { encodeCommand } from "@sherd/client/protocol";
import { type CoverageProbe, observeCoverage } from "sherd/core/base";
import { ADMISSION_LIMITS, ROW_WORK_BYTES } from "sherd/core/execution/admission";
import { expect, onTestFinished, test } from "vitest";
import { ask } from "../testing/ask.ts";
import { Scenario } from "../testing/scenario.ts";
import { ClientConnection } from "../workload/connection.ts";

/** A node admits one APPEND at a time, and queues every read of several rows. */
const admission = { ...ADMISSION_LIMITS, freeReadBytes: ROW_WORK_BYTES, expensiveWriteBytes: 1, writesBytesMax: 1 };

// The first write keeps its admitted cost until the read has finished, and the second write waits for that cost.
test("a read between an escalated write and a write that waits for admission causes no deadlock", () => {
  const scenario = new Scenario(1n, { sizes: { admission }, shards: 3 });
  const { world, cluster } = scenario;
  // The keys a, b and c are in three shards. The read is queued on the leader of b.
  const host = scenario.leader();
  expect(ask(scenario, cluster.hosts.indexOf(host), "mset a 1 {b}1 1 {b}2 1 {b}3 1 c 1")).toContain("OK");
  const reached = new Set<CoverageProbe>();
  observeCoverage((probe) => void reached.add(probe));
  onTestFinished(() => observeCoverage(undefined));
  let unanswered = 0;
  const send = (...commands: readonly [string, ...string[]][]): void => {
    const connection = ClientConnection.open(world, world.random.stream("clients"), host, false, {
      onReply(reply) {
        expect(reply.type).not.toBe("error");
        unanswered -= 1;
      },
      onBroken: () => expect.unreachable(),
    })!;
    unanswered += commands.length;
    connection.send(Buffer.concat(commands.map((command) => encodeCommand(command))));
  };
  let cases = 0;
  // With some of these delays, the first write finds its key locked by the MSET.
  for (let delayMs = 0; delayMs < 10; delayMs += 0.5) {
    scenario.runFor(100);
    reached.clear();
    send(["mset", "a", "1", "c", "1"]);
    scenario.runFor(delayMs);
    send(["append", "a", "2"], ["mget", "{b}1", "{b}2", "{b}3"], ["append", "a", "3"]);
    scenario.waitUntil("all replies", () => unanswered === 0);
    const isEscalated = reached.has("locks: request waits for the release");
    if (isEscalated && reached.has("admission: work passes a waiting write")) cases += 1;
  }
  expect(cases).toBeGreaterThan(0);
});
