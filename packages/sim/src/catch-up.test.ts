import type { Node } from "sherd/core/node";
import { expect, test } from "vitest";
import type { SimHost } from "./node/index.ts";
import { Story } from "./testing/story.ts";

const isReady = ({ node }: SimHost): boolean => node?.status().ready === true;
const problems = ({ node }: SimHost): string[] => node?.status().problems.map(({ kind }) => kind) ?? [];

/** Writes, one after the other, until `enough`; returns how many. */
function write(story: Story, to: SimHost, enough: () => boolean): number {
  let written = 0;
  while (!enough()) {
    written += 1;
    const operation = story.send(to, "set", `k${written % 50}`, false, 2_000);
    story.waitUntil("a write is answered", () => operation.outcome !== "open");
  }
  return written;
}

test("a restarted node is ready only when it has what the others had at its return", () => {
  const story = new Story(41n);
  expect(story.cluster.hosts.map(isReady)).toEqual([true, true, true]);
  const leader = story.leader();
  const late = story.others(leader)[0] as SimHost;
  late.process?.crash("power");
  let left = 150;
  write(story, leader, () => left-- === 0);
  const had = leader.node?.replicaOf(story.group)?.applied as number;
  story.waitUntil("the others say so", () => problems(leader).join() === "node-unreachable");

  late.start();
  let sawCatchingUp = false;
  // Under load, a follower never has all that its leader has.
  write(story, leader, () => {
    const applied = late.node?.replicaOf(story.group)?.applied ?? 0;
    sawCatchingUp ||= problems(late).includes("catching-up");
    if (isReady(late)) expect(applied).toBeGreaterThanOrEqual(had);
    return isReady(late);
  });
  expect(sawCatchingUp).toBe(true);
  left = 30;
  write(story, leader, () => {
    expect(isReady(late)).toBe(true);
    expect(problems(late)).not.toContain("behind");
    return left-- === 0;
  });
});

test("a partitioned node is ready when it has caught up, not as soon as it is reconnected", () => {
  const story = new Story(42n);
  const leader = story.leader();
  const cutOff = story.others(leader)[0] as SimHost;
  story.isolate(cutOff);
  story.waitUntil("it notices", () => !isReady(cutOff));
  story.waitUntil("it says why", () => problems(cutOff).join() === "no-leader,node-unreachable");
  // A connection that outlasts the cut brings what was said before it, first.
  const { nodes } = (cutOff.node as Node).map;
  story.waitUntil("no connection is left", () => [...nodes.keys()].filter((id) => cutOff.node?.isUp(id)).length === 1);
  let left = 150;
  write(story, leader, () => left-- === 0);
  const had = leader.node?.replicaOf(story.group)?.applied as number;
  story.cluster.network.heal();
  story.waitUntil("it is ready", () => isReady(cutOff));
  expect(cutOff.node?.replicaOf(story.group)?.applied).toBeGreaterThanOrEqual(had);
});

test("a node that is asked to stop is not ready from that moment on", () => {
  const story = new Story(43n);
  const leader = story.leader();
  expect(isReady(leader)).toBe(true);
  leader.process?.run(() => leader.node?.beginShutdown());
  expect([isReady(leader), problems(leader)]).toEqual([false, ["stopping"]]);
});
