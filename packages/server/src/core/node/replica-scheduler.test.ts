import { expect, test } from "vitest";
import { LEADERS_FIRST_MS_MAX, ReplicaScheduler } from "./replica-scheduler.ts";

/** A scheduler with fake replicas that record when they run. */
class World {
  readonly worked: string[] = [];
  passes = 0;
  nowMs = 0;
  readonly awake: ReplicaScheduler = new ReplicaScheduler({
    monotonicMs: () => this.nowMs,
    requestIteration: () => void (this.passes += 1),
  });

  /** Creates a replica that needs `passes` iterations to apply its entries. */
  replica(name: string, passes = 1) {
    let left = passes;
    const replica = {
      wantsToSubmit: false,
      isLeaderCatchingUp: false,
      mayDeferApplying: false,
      submitToRaft: () => {},
      applyAndServe: (): boolean => {
        this.worked.push(name);
        left -= 1;
        if (left > 0) this.awake.wake(replica);
        return left > 0;
      },
    };
    return replica;
  }

  /** Runs an iteration, and returns the replicas that ran in it. */
  pass(): string[] {
    this.worked.length = 0;
    this.awake.submitToRaft();
    this.awake.applyAndServe();
    return [...this.worked];
  }
}

test("replicas that miss an iteration because its time is used up run first in the next one", () => {
  const world = new World();
  for (const replica of [world.replica("a"), world.replica("b", 3), world.replica("c", 2), world.replica("d")]) {
    world.awake.wake(replica);
  }
  world.passes = 0;
  expect(world.pass()).toEqual(["a", "b"]);
  expect(world.passes).toBeGreaterThan(0);
  expect(world.pass()).toEqual(["c"]);
  expect(world.pass()).toEqual(["d", "b"]);
  expect(world.pass()).toEqual(["c", "b"]);
  world.passes = 0;
  expect(world.pass()).toEqual([]);
  expect(world.passes).toBe(0);
});

test("a replica that the Raft core wakes runs in the same iteration", () => {
  const world = new World();
  world.awake.submitToRaft();
  world.awake.wake(world.replica("a"));
  expect(world.passes).toBe(0);
  world.awake.applyAndServe();
  expect(world.worked).toEqual(["a"]);
});

test.each(["has caught up", "takes too long"])("followers defer to a new leader until it %s", (end) => {
  const world = new World();
  const [leader, follower, other] = [world.replica("leader"), world.replica("follower"), world.replica("other")];
  leader.isLeaderCatchingUp = true;
  follower.mayDeferApplying = true;
  world.awake.wake(leader);
  world.pass();
  for (const replica of [follower, other, leader]) world.awake.wake(replica);
  expect(world.pass()).toEqual(["other", "leader"]);
  expect(world.pass()).toEqual([]);
  if (end === "has caught up") leader.isLeaderCatchingUp = false;
  else world.nowMs += LEADERS_FIRST_MS_MAX;
  expect(world.pass()).toEqual(["follower"]);
});
