import { groupId } from "sherd/core/base";
import { SegmentFile } from "sherd/core/storage/store";
import { expect, onTestFinished, test } from "vitest";
import { patched } from "../bugs/index.ts";
import { beginLongCommand } from "../faults/index.ts";
import type { SimHost } from "../node/index.ts";
import { Scenario } from "../testing/scenario.ts";
import { CREATE, SearchScenario } from "../testing/search-scenario.ts";
import { keyOf } from "./record.ts";

type Strike = (run: Scenario, one: SimHost, other: SimHost) => unknown;

const STRIKES: Readonly<Record<string, Strike>> = {
  "down (n1)": (_, { process }) => process?.crash("power"),
  "starting (n1)": (_, host) => [host.process?.crash("process"), host.start()],
  "paused (n1)": (_, { process }) => process?.pause(),
  "leader busy (group 1)": (run) => beginLongCommand(run.leader()),
  "connection stalled (n1 to n2)": ({ cluster }, one, other) => cluster.network.filterDials(one.info.id, other.info.id),
  "disk hung (n1)": (_, { disk }) => disk.hang(),
  "disk slow (n1)": (_, { disk }) => disk.operations.delays.set("store read", () => 50),
  "disk full (n1)": (_, { disk }) => Object.assign(disk, { capacityBytes: disk.usedBytes() + 2 ** 24 }),
  "disk small (n1)": (_, { disk }) => Object.assign(disk, { capacityBytes: 2 ** 40 }),
  "slow applying (n1)": (_, { slowApplying }) => Object.assign(slowApplying, { entryMs: 10 }),
  "clock wrong (n1)": (_, { clocks }) => Object.assign(clocks, { wallOffsetMs: 5_000 }),
  "link cut (n2 to n1)": (run, host) => run.isolate(host),
  "link slow (n1 to n2)": ({ cluster }, one, other) => cluster.network.slow(one.info.id, other.info.id, 20, 50),
  "link lossy (n1 to n2)": ({ cluster }, one, other) => cluster.network.losePackets(one.info.id, other.info.id, 0.2),
  "connection broken (n1 to n2)": ({ cluster }, one, other) => cluster.network.cut(one.info.id, other.info.id),
  "group's messages lost (group 1)": ({ cluster }) => cluster.network.lostInGroup.set(groupId(1), "appends"),
};

test.each(Object.entries(STRIKES))("the record finds %s by itself", (expected, strike) => {
  const run = new Scenario(1n);
  const { world, cluster, hosts } = run;
  run.runFor(100);
  const found = (): string[] =>
    cluster.evidence
      .seenDuring({ fromMs: world.nowMs, untilMs: world.nowMs })
      .flatMap(({ kind, place }) => (kind === "leading" ? [] : keyOf(kind, place)));
  expect(found()).toEqual([]);
  strike(run, hosts[0] as SimHost, hosts[1] as SimHost);
  expect(found()).toContain(expected);

  run.runFor(100);
  cluster.network.heal();
  for (const host of hosts) host.heal();
  for (const host of hosts) if (!host.alive) host.start();
  run.runFor(7_000);
  expect(found()).toEqual([]);
});

test("a replica lags once it is a second behind, but not while it is stuck", () => {
  const run = new Scenario(1n);
  const follower = run.others(run.leader())[0] as SimHost;
  const lags = (): boolean =>
    run.cluster.evidence
      .during({ fromMs: run.world.nowMs, untilMs: run.world.nowMs })
      .some(({ kind, place }) => kind === "lags in applying" && place.host === follower.name);
  const writeFor = (ms: number): void => {
    for (let left = ms; left > 0; left -= 50) {
      run.send(run.leader(), "set", "key");
      run.runFor(50);
    }
  };
  follower.slowApplying.entryMs = 200;
  writeFor(800);
  expect(lags()).toBe(false);
  writeFor(3_000);
  expect(lags()).toBe(true);
  follower.slowApplying.entryMs = 60_000;
  writeFor(3_000);
  expect(lags()).toBe(false);
});

test.each([
  { segmentMs: 10, isOverloaded: false },
  { segmentMs: 1_500, isOverloaded: true },
  { segmentMs: 60_000, isOverloaded: false },
])("an index that stores a segment in $segmentMs ms overloads its leader: $isOverloaded", (expected) => {
  const run = new SearchScenario({ limits: { tailBytes: 64 } });
  const { world, cluster } = run;
  const slowly = patched(SegmentFile, ({ whenWritten }) => ({
    whenWritten(isLast, done) {
      whenWritten.call(this, isLast, () => world.after(expected.segmentMs, () => run.host.process!.run(done)));
    },
  }));
  run.ask(CREATE);
  onTestFinished(slowly.patch!());
  for (let at = 0; at < 80; at += 1) {
    run.post([`HSET d:${at} t a n ${at}`]);
    run.runFor(100);
  }
  const causes = cluster.evidence.seenDuring({ fromMs: world.nowMs - 5_000, untilMs: world.nowMs });
  expect(causes.some(({ kind }) => kind === "leader overloaded")).toBe(expected.isOverloaded);
});
