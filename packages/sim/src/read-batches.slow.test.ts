/** Scripted races against cross-shard reads that write no log entry. Each runs without and with a deliberate bug. */

import { encodeCommand } from "@sherd/client/protocol";
import { type GroupId, latin1Bytes } from "sherd/core/base";
import { slotOfKey } from "sherd/core/execution/commands";
import { coordinatorOf } from "sherd/core/replication/cluster";
import { Participants } from "sherd/core/replication/coordinator";
import { expect, onTestFinished, test } from "vitest";
import { shown } from "../../server/src/core/execution/commands/testing/rows.ts";
import { patched } from "./bugs/cross-shard-bugs.ts";
import {
  absenceUnchecked,
  expiredRemovalUnseen,
  expiryUnchecked,
  fieldExpiryUnchecked,
  locksIgnored,
  logTimeKept,
  numberedRequestUnlogged,
  readOvertakesWrite,
  successorIgnored,
  validatedWithoutQuorum,
  versionsUnchecked,
} from "./bugs/read-batch-bugs.ts";
import type { Sabotage } from "./node/index.ts";
import { SteadyScenario } from "./testing/steady-scenario.ts";
import { ClientConnection } from "./workload/connection.ts";

type Command = string | readonly string[];

const READ = ["multi", "get a", "get b", "exec"];

/** The first node leads all groups, and the keys a, b and c are in three shards. */
class Race extends SteadyScenario {
  constructor() {
    super();
    this.stopTicks();
    this.gatherLeaders();
  }

  get node() {
    return this.cluster.hosts[0]!.node!;
  }

  shardOf(key: string): GroupId {
    return this.node.shardOf(slotOfKey(latin1Bytes(key)))!;
  }

  /** The result sends a pipeline and lets it settle. It returns a function that gives the pipeline's last reply. */
  client(node = 0): (...commands: Command[]) => () => string {
    const { world, cluster } = this;
    const replies: string[] = [];
    const connection = ClientConnection.open(world, world.random.stream("clients"), cluster.hosts[node]!, false, {
      onReply: (reply) => void replies.push(shown(reply)),
      onBroken: () => undefined,
    })!;
    return (...commands) => {
      const last = replies.length + commands.length - 1;
      for (const one of commands)
        connection.send(encodeCommand((typeof one === "string" ? one.split(" ") : one) as [string, ...string[]]));
      this.settle();
      return () => replies[last] ?? "no reply";
    };
  }

  ask(...commands: Command[]): string {
    return this.client()(...commands)();
  }

  /** Delays the first node's next such request to the key's shard, until the result is called. */
  hold(name: string, key: string): () => void {
    const { requests } = this.node.replicaOf(this.shardOf(key))!;
    let held: (() => void) | undefined;
    for (const method of ["submitRead", "readStale", "queueWrite"] as const) {
      const submit = requests[method].bind(requests);
      const delayed: typeof requests.submitRead = (request, args, arrivedMs) => {
        if (held === undefined && request.spec.name === name) held = () => submit(request, args, arrivedMs);
        else submit(request, args, arrivedMs);
      };
      Reflect.set(requests, method, delayed);
    }
    return () => {
      this.cluster.hosts[0]!.process!.run(() => {
        held!();
        this.node.replicaOf(this.shardOf(key))!.wake();
      });
      this.settle();
    };
  }

  moveToSecondNode(group: GroupId): void {
    const [first, second] = this.cluster.hosts;
    first!.process!.run(() => {
      this.node.raft.transferLeader(group, second!.node!.replicaOf(group)!.id);
      this.node.requestIteration();
    });
    this.settle();
  }

  advanceClock(node: number, ms: number): void {
    const { clock } = this.cluster.hosts[node]!.node!.components;
    const timeMs = clock.timeMs.bind(clock);
    clock.timeMs = () => timeMs() + ms;
  }

  entriesOf(body: () => void): number {
    const before = this.node.log.stats.entries;
    body();
    return this.node.log.stats.entries - before;
  }
}

function hazard(name: string, bug: Sabotage, [right, wrong]: [string, string], script: (race: Race) => string): void {
  test(name, () => expect(script(new Race())).toBe(right));
  test(`${name}: the deliberate bug is found`, () => {
    onTestFinished(bug.patch!());
    expect(script(new Race())).toBe(wrong);
  });
}

test.each([0, 1])("reads through node %i write no log entry", (node) => {
  const race = new Race();
  const script = ["eval_ro", "return {redis.call('get', KEYS[1]), redis.call('get', KEYS[2])}", "2", "a", "b"];
  race.ask("mset a 1 b 2", "sadd {a}s x", "xadd {b}x 1-1 f v", script);
  const send = race.client(node);
  const entries = race.entriesOf(() => {
    expect(send(...READ)()).toBe('["1" "2"]');
    expect(send("watch a c", ...READ)()).toBe('["1" "2"]');
    expect(send("watch a {a}none", "multi", "get a", "exec")()).toBe('["1"]');
    expect(send("sunion {a}s {b}s")()).toBe('["x"]');
    expect(send("xread streams {a}x {b}x 0 0")()).toContain("1-1");
    expect(send(script)()).toBe('["1" "2"]');
  });
  expect(entries).toBe(0);
});

hazard(
  "EXEC notices that a watched key has changed since it was cached",
  versionsUnchecked,
  ["(nil)", '["1" "1"]'],
  (race) => {
    const send = race.client();
    send("mset a 1 b 1 c 1", "watch c");
    race.ask("set c 2");
    return send(...READ)();
  },
);

/** The key b exists until after a has changed. The coordinator has cached that it is absent. */
const vanishingKey = (ttlMs: number) => (race: Race) => {
  race.ask("mset a 1 c 1", ...READ);
  race.ask(`set b 1 px ${ttlMs}`, "sunion {a}s {b}s");
  const release = race.hold("batch.validate", "b");
  const reply = race.client()(...READ);
  expect(race.ask("set a 2", "get a")).toBe('"2"');
  expect(race.ask("get b")).toBe('"1"');
  race.runFor(200);
  race.ask("del b");
  release();
  return reply();
};

hazard(
  "a key is deleted during the validation",
  absenceUnchecked,
  ['["2" (nil)]', '["1" (nil)]'],
  vanishingKey(60_000),
);
hazard(
  "an expired key is removed during the validation",
  expiredRemovalUnseen,
  ['["2" (nil)]', '["1" (nil)]'],
  vanishingKey(200),
);

/** The key b is written after a client has seen a expire, by a clock that is ahead of the coordinator's. */
const expiringValue =
  (write: string, read: string, last = "get b") =>
  (race: Race) => {
    race.moveToSecondNode(race.shardOf("a"));
    race.ask(write);
    const release = race.hold("batch.fetch", "b");
    const reply = race.client()("multi", read, last, "exec");
    race.advanceClock(1, 400);
    expect(race.ask(read)).toBe("(nil)");
    race.ask("set b 2");
    release();
    return reply();
  };

hazard(
  "a key expires after its fetch",
  expiryUnchecked,
  ['[(nil) "2"]', '["1" "2"]'],
  expiringValue("set a 1 px 300", "get a"),
);
hazard(
  "a hash field expires after its fetch",
  fieldExpiryUnchecked,
  ['[(nil) "2"]', '["1" "2"]'],
  expiringValue("hsetex a px 300 fields 1 f 1", "hget a f"),
);
hazard(
  "a hash field expires after a batch with a write has fetched it",
  fieldExpiryUnchecked,
  ['[(nil) "2"]', '["1" "2"]'],
  expiringValue("hsetex a px 300 fields 1 f 1", "hget a f", "getdel b"),
);

hazard("a key that has expired by the coordinator's clock stays expired", logTimeKept, ["(nil)", '"1"'], (race) => {
  race.moveToSecondNode(race.shardOf("a"));
  race.ask("set a 1 px 300");
  race.advanceClock(0, 400);
  expect(race.ask(...READ)).toBe("[(nil) (nil)]");
  return race.ask("get a");
});

function readBeforeFinish(race: Race): string {
  const release = race.hold("batch.finish", "b");
  expect(race.ask("mset a 1 b 1")).toBe("OK");
  const reply = race.client()(...READ);
  release();
  return reply();
}

test("a read sees an acknowledged batch that is only prepared in one shard", () =>
  expect(readBeforeFinish(new Race())).toBe('["1" "1"]'));

hazard("the shard refuses a validation that overtakes a finish", locksIgnored, ['["1" "1"]', '["1" (nil)]'], (race) => {
  const impatient = patched(Participants, () => ({
    *awaitFinishes() {
      yield () => true;
      return true;
    },
  }));
  onTestFinished(impatient.patch!());
  return readBeforeFinish(race);
});

const loadFunction = (version: number): Command => [
  "function",
  "load",
  "replace",
  `#!lua name=l\nredis.register_function{function_name='f', flags={'no-writes'}, callback=function(keys) return {${version}, redis.call('get', keys[2])} end}`,
];

hazard(
  "a deposed coordinator does not run a replaced function on newer data",
  successorIgnored,
  ['[2 "2"]', '[1 "2"]'],
  (race) => {
    race.ask(loadFunction(1));
    const release = race.hold("batch.validate", "b");
    const reply = race.client()("fcall_ro f 2 a b");
    // The coordinator learns of its successor only at the end.
    const { coordinator, routing } = race.node.components;
    coordinator.checkLeadership = () => undefined;
    race.moveToSecondNode(coordinatorOf(race.node.map)!);
    expect(race.client(1)(loadFunction(2))()).toBe('"l"');
    race.ask("set b 2");
    release();
    Reflect.deleteProperty(coordinator, "checkLeadership");
    race.cluster.hosts[0]!.process!.run(() => {
      coordinator.checkLeadership();
      routing.retry(coordinatorOf(race.node.map)!);
      race.node.requestIteration();
    });
    race.settle();
    return reply();
  },
);

hazard(
  "a coordinator that is cut off with its shards does not answer",
  validatedWithoutQuorum,
  ["no reply", '["1" "1"]'],
  (race) => {
    race.ask("mset a 1 b 1");
    race.isolate(race.cluster.hosts[0]!);
    return race.ask(...READ);
  },
);

hazard("a read sees its connection's earlier write", readOvertakesWrite, ['["1" (nil)]', "[(nil) (nil)]"], (race) => {
  const release = race.hold("set", "a");
  const reply = race.client()("set a 1", ...READ);
  release();
  return reply();
});

hazard(
  "a numbered request is logged although it changes nothing",
  numberedRequestUnlogged,
  ["logged", "not logged"],
  (race) => {
    const send = race.client(1);
    send("mset {a}1 1 {b}1 1");
    return race.entriesOf(() => expect(send("lmpop 2 a b left")()).toBe("(nil)")) > 0 ? "logged" : "not logged";
  },
);
