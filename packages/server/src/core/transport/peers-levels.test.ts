import { expect, test } from "vitest";
import { LEVEL_NEWEST, LEVEL_SERVED_MIN } from "../base/index.ts";
import { NEW_DIRECTORY } from "../replication/cluster/index.ts";
import type { TestNode } from "./testing/cluster.ts";
import { expectAllUp, startAll, three } from "./testing/three.ts";

/** Finishes the upgrade on this node. */
const FINISHED = { directoryLevel: LEVEL_NEWEST, minPeerLevel: LEVEL_NEWEST, deadNodes: [] };

/** Restarts the node with a version that supports levels up to `newest`. */
function restart(node: TestNode, all: readonly TestNode[], newest: number): void {
  if (node.peers !== undefined) node.kill();
  node.newest = newest;
  node.start(all.map((each) => each.planned()));
}

test("until the upgrade is finished, nodes of the last release are accepted, even by marked directories", () => {
  const { cluster, a, b, c, all } = three();
  a.newest = LEVEL_SERVED_MIN;
  b.recorded = NEW_DIRECTORY;
  startAll(all);
  cluster.pass(1_000);
  expectAllUp(all);
  for (const node of [a, c]) expect(node.recorded.directoryLevel).toBe(LEVEL_SERVED_MIN);
});

test("after the upgrade, an old node shuts down; once upgraded, it marks its directory and is accepted", () => {
  const { cluster, a, b, c, all } = three();
  startAll(all);
  cluster.pass(1_000);
  c.kill();
  for (const node of [a, b]) {
    node.kill();
    node.recorded = FINISHED;
    restart(node, all, LEVEL_NEWEST);
  }
  restart(c, all, LEVEL_SERVED_MIN);
  cluster.pass(1_000);
  expect(c.events.at(-1)).toBe("refused SHERD_LEVEL_TOO_LOW");
  expect(c.refusal).toMatch(
    new RegExp(`^Refused by [ab]: the cluster was upgraded to level ${LEVEL_NEWEST}, and node c runs`),
  );
  expect(a.events.filter((event) => event === "up c")).toHaveLength(1);

  let recordedAtUp: unknown;
  restart(c, all, LEVEL_NEWEST);
  c.onMessage = () => {
    recordedAtUp ??= c.recorded;
  };
  for (let at = 0; at < 20; at += 1) {
    a.send(c, new Uint8Array([1]));
    a.flush();
    cluster.pass(50);
  }
  expectAllUp(all);
  expect(recordedAtUp).toEqual(FINISHED);
});

test("a connected node of an older version is refused when the upgrade is finished without it", () => {
  const { cluster, a, b, c, all } = three();
  c.newest = LEVEL_SERVED_MIN;
  startAll(all);
  cluster.pass(1_000);
  expectAllUp(all);
  a.levels?.raise(LEVEL_NEWEST, []);
  cluster.pass(200);
  expect(c.events.at(-1)).toBe("refused SHERD_LEVEL_TOO_LOW");
  expect(a.isUp(b)).toBe(true);
});

test("a node whose peers are of a later version learns from them that it is too old", () => {
  const { cluster, a, b, all } = three();
  a.newest = LEVEL_NEWEST + 1;
  a.recorded = { directoryLevel: a.newest, minPeerLevel: a.newest, deadNodes: [] };
  startAll(all);
  cluster.pass(1_000);
  expect(b.events.at(-1)).toBe("refused SHERD_LEVEL_TOO_LOW");
  expect(b.refusal).toMatch(`node b runs a version of sherd that supports only format level ${LEVEL_NEWEST}`);
  expect(b.recorded.directoryLevel).toBe(LEVEL_SERVED_MIN);
});

test.each([1, LEVEL_SERVED_MIN - 1])(
  "a peer of level %i is refused with the step to take, and keeps running",
  (level) => {
    const { cluster, a, b, c, all } = three();
    for (const node of all) node.recorded = { directoryLevel: level, minPeerLevel: level, deadNodes: [] };
    c.newest = level;
    startAll(all);
    cluster.pass(2_000);
    expect([a.isUp(b), a.isUp(c), b.isUp(c), c.refusal]).toEqual([true, false, false, undefined]);
    const logged = a.logs.filter((line) => line.includes("SHERD_PEER_VERSION"));
    expect(logged).toEqual([expect.stringMatching(`node c .* level ${level}. .* Stop all nodes, and then start them`)]);
    expect([a.peers?.isTooOld(b.id), a.peers?.isTooOld(c.id)]).toEqual([false, true]);
    c.kill();
    cluster.pass(5_000);
    expect(a.peers?.isTooOld(c.id)).toBe(false);
    expect(all.map(({ recorded }) => recorded.directoryLevel)).toEqual([level, level, level]);
  },
);
