import { latin1, type Slot, slot } from "sherd/core/base";
import type { CommandSpec, Reply } from "sherd/core/execution/commands";
import { CLEAR_KEYS, decodeKeyScanReply, encodeKeyScanRequest, KEY_SCAN } from "sherd/core/execution/state-machine";
import { expect, test } from "vitest";
import { seedsFrom } from "../../server/src/core/base/testing/scale.ts";
import { checkKey, describe as describeOperation, Histories, type Operation } from "./checkers/index.ts";
import type { SimHost } from "./node/index.ts";
import { Scenario } from "./testing/scenario.ts";
import { call, interpretReply } from "./workload/index.ts";

const LAST_SLOT = slot(16_383);

/** A cluster in which leaders change and nodes lose power during the test. */
class Troubled extends Scenario {
  readonly random = this.world.random.stream("trouble");

  some(): SimHost {
    return this.random.pick(this.cluster.hosts);
  }

  ask(spec: CommandSpec, at: number, args: readonly Uint8Array[], answered: (reply: Reply) => void): void {
    const host = this.some();
    const { process } = host;
    process?.run(() => {
      host.node?.execute({
        spec,
        args,
        slot: slot(at) as Slot,
        redirect: false,
        allowStale: false,
        complete: answered,
      });
    });
  }

  /** Injects a fault with some probability. */
  trouble(): void {
    const to = this.some();
    const leader = this.leaders()[0];
    const replica = to.node?.replicaOf(this.group);
    if (this.random.chance(0.25) && leader !== undefined && replica !== undefined) {
      leader.process?.run(() => {
        leader.node?.raft.transferLeader(this.group, replica.id);
        leader.node?.env.requestIteration();
      });
    }
    const down = this.cluster.hosts.filter(({ process }) => process === undefined);
    for (const host of down) if (this.random.chance(0.3)) host.start();
    if (down.length === 0 && this.random.chance(0.12)) to.process?.crash("power");
  }

  over(): void {
    this.cluster.network.heal();
    for (const host of this.cluster.hosts) if (host.process === undefined) host.start();
    // A request to a node that is still starting is lost.
    this.waitUntil("all nodes", () => this.cluster.hosts.every(({ node }) => node !== undefined));
    this.waitUntil("a leader", () => this.leaders().length === 1);
  }
}

const KEYS = ["a", "b", "c", "{a}d"];

/** For the history of one key, FLUSHALL is a write of a missing value. */
function flushed(histories: Histories, key: string): Operation {
  const operation = histories.begin("test", key, { kind: "set", keys: [key] });
  return Object.assign(operation, { value: null });
}

test.each(seedsFrom(2n, 1))(
  "a flush that nodes forward and retry happens once, at one moment for every key (seed %d)",
  (seed) => {
    const scenario = new Troubled(seed);
    const { random, world } = scenario;
    // A lost reply makes its node retry, after other clients' writes were acknowledged.
    const { network } = scenario.cluster;
    network.options = { ...network.options, lossProbability: 0.05 };
    const histories = new Histories(
      () => world.nowMs,
      () => world.moment(),
    );
    let done = 0;
    const flush = (): void => {
      const operations = KEYS.map((key) => flushed(histories, key));
      scenario.ask(CLEAR_KEYS, 0, [], (reply) => {
        const outcome = interpretReply(operations[0] as Operation, reply);
        if (outcome === "done") done += 1;
        for (const operation of operations) histories.end(operation, outcome);
      });
    };
    const send = (): void => {
      const key = random.pick(KEYS);
      const to = scenario.some();
      const operation = histories.begin("test", key, { kind: random.chance(0.5) ? "set" : "get", keys: [key] });
      to.process?.run(() =>
        call(to, operation, false, (reply) => histories.end(operation, interpretReply(operation, reply))),
      );
    };
    for (let round = 0; round < 250; round += 1) {
      for (let left = random.below(6); left > 0; left -= 1) send();
      if (random.chance(0.06)) flush();
      scenario.trouble();
      scenario.runFor(random.below(60));
    }
    scenario.over();
    for (let left = 20; left > 0; left -= 1) send();
    scenario.runFor(12_000);
    // Their nodes lost power before they answered.
    for (const operation of histories.open) histories.end(operation, "unknown");
    expect(done).toBeGreaterThan(3);
    for (const key of KEYS) {
      const history = histories.of(key);
      const verdict = checkKey(history);
      const stuck = verdict.linearizable === false ? verdict.stuck.map(describeOperation).join("\n") : "";
      expect(verdict.linearizable, `${key}\n${stuck}\n\n${history.map(describeOperation).join("\n")}`).toBe(true);
    }
  },
);

test.each(seedsFrom(1n, 1))(
  "scans terminate and return every stable key while leaders change and lose power (seed %d)",
  (seed) => {
    const scenario = new Troubled(seed);
    const { random } = scenario;
    const stays = Array.from({ length: 260 }, (_, at) => (at % 8 === 0 ? `stays${at}` : `{big}${at}`));
    const written = stays.map((key) => scenario.send(scenario.leader(), "set", key));
    scenario.waitUntil("all are there", () => written.every(({ outcome }) => outcome === "done"));

    let walks = 0;
    let faultsEnded = false;
    let at: { slot: number; cursorId: number } | undefined = { slot: 0, cursorId: 0 };
    const seen = new Set<string>();
    const attempts: number[] = [];
    const read = (): void => {
      const from = at;
      if (from === undefined) return;
      const attempt = attempts.push(0);
      const keysMax = 1 + random.below(40);
      const request = { cursorId: from.cursorId, toSlot: LAST_SLOT, keysMax, pattern: undefined };
      scenario.ask(KEY_SCAN, from.slot, encodeKeyScanRequest(request), (reply) => {
        // Each client has one SCAN in flight. If its node loses power, the SCAN is sent to another node.
        if (attempt !== attempts.length) return;
        if (reply.type === "error") {
          scenario.world.after(50, read);
          return;
        }
        const page = decodeKeyScanReply(reply);
        if (page === undefined) throw new Error("no page");
        for (const key of page.keys) seen.add(latin1(key));
        at = page.next;
        if (at === undefined) {
          expect(stays.filter((key) => !seen.has(key))).toEqual([]);
          walks += 1;
          seen.clear();
          if (!faultsEnded) at = { slot: 0, cursorId: 0 };
        }
        scenario.world.after(random.below(20), read);
      });
    };
    read();
    // The progress of a scan depends on how many requests the faults lose. At least two scans must complete.
    let rounds = 0;
    for (; rounds < 200 || walks < 2; rounds += 1) {
      expect(rounds, "rounds in which walks were to end").toBeLessThan(2_000);
      for (let left = random.below(4); left > 0; left -= 1) {
        scenario.send(scenario.some(), random.chance(0.5) ? "set" : "del", `{big}${random.below(200)}x`);
      }
      scenario.trouble();
      const before = attempts.length;
      scenario.runFor(random.below(60));
      if (attempts.length === before && random.chance(0.05)) read();
    }
    faultsEnded = true;
    scenario.over();
    read();
    scenario.waitUntil("the last walk has ended", () => at === undefined);
    expect(walks).toBeGreaterThan(2);
  },
);
