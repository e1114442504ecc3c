import { expect, test } from "vitest";
import { groupId } from "../../base/index.ts";
import { type AdmittedWrite, BUDGET_TICKS, WriteBudgets } from "./write-budgets.ts";

/** Clients that start writes as long as they may, to a shard that completes them in order. */
class World {
  readonly budgets = new WriteBudgets({ requestIteration: () => undefined });
  readonly budget = this.budgets.of(groupId(1));
  readonly inFlight: Client[] = [];

  constructor(writesMax: number) {
    this.budget.limit(writesMax);
  }

  client(writes: number, kind = 1): Client {
    const client = new Client(this, writes, kind);
    client.runTimeSlice();
    return client;
  }

  complete(count: number): void {
    for (const client of this.inFlight.splice(0, count)) {
      client.admitted.shift()?.end();
    }
    this.budgets.runIteration();
  }
}

class Client {
  readonly admitted: AdmittedWrite[] = [];
  started = 0;
  readonly #world: World;
  readonly #writes: number;
  readonly #kind: number;

  constructor(world: World, writes: number, kind: number) {
    this.#world = world;
    this.#writes = writes;
    this.#kind = kind;
  }

  runTimeSlice(): boolean {
    const { budget, inFlight } = this.#world;
    while (this.started < this.#writes) {
      const write = budget.admit(this.#kind, this, this.admitted.length);
      if (write === undefined) break;
      this.admitted.push(write);
      inFlight.push(this);
      this.started += 1;
    }
    return true;
  }
}

test("pipelines share a budget equally, and leave room for another client", () => {
  const world = new World(100);
  const pipelines = [1, 2, 3, 4].map(() => world.client(Number.POSITIVE_INFINITY));
  for (let round = 0; round < 200; round += 1) {
    world.complete(30);
    expect(world.inFlight.length).toBeLessThanOrEqual(100);
  }
  expect(world.inFlight.length).toBeGreaterThan(70);
  const started = pipelines.map((client) => client.started);
  expect(Math.min(...started)).toBeGreaterThan(0.8 * Math.max(...started));
  const quiet = world.client(1);
  world.budgets.runIteration();
  expect(quiet.started).toBe(1);
});

test("a crowd stays within the budget, and is served in the order of arrival", () => {
  const world = new World(10);
  const crowd = Array.from({ length: 1_000 }, () => world.client(1));
  expect(world.budgets.waitingClients).toBe(990);
  const order: Client[] = [];
  while (world.inFlight.length > 0) {
    expect(world.inFlight.length).toBeLessThanOrEqual(10);
    order.push(...world.inFlight.slice(0, 7));
    world.complete(7);
  }
  expect(order.every((client, at) => client === crowd[at]) && order.length).toBe(1_000);
  expect(world.budgets.waitingClients).toBe(0);
});

test("a budget that is not renewed ends while it is used, and stays while it is not", () => {
  const world = new World(10);
  const tick = (count: number): void => {
    for (let left = count; left > 0; left -= 1) {
      world.budgets.tick();
      world.budgets.runIteration();
    }
  };
  tick(10 * BUDGET_TICKS);
  const client = world.client(500);
  tick(BUDGET_TICKS - 1);
  expect([client.started, world.budgets.hasWaiters]).toEqual([8, true]);
  tick(1);
  expect([client.started, world.budgets.hasWaiters]).toEqual([500, false]);
});

test("a write of another kind does not wait for a crowd", () => {
  const world = new World(10);
  for (let left = 1_000; left > 0; left -= 1) world.client(1);
  const quiet = world.client(1, 2);
  world.complete(1);
  world.complete(1);
  expect(quiet.started).toBe(1);
});

test("a kind starts with few writes in flight, whatever other kinds have reached, and doubles them with each round trip", () => {
  const world = new World(10_000);
  const depthsOf = (writes: number, kind: number): number[] => {
    const depths: number[] = [];
    for (world.client(writes, kind); world.inFlight.length > 0; world.complete(world.inFlight.length))
      depths.push(world.inFlight.length);
    return depths;
  };
  expect(depthsOf(992, 1)).toEqual([32, 64, 128, 256, 512]);
  expect(depthsOf(512, 1)).toEqual([512]);
  // Single writes prove nothing about many.
  for (let left = 1_000; left > 0; left -= 1) depthsOf(1, 2);
  expect(depthsOf(96, 2)).toEqual([32, 64]);
  // A kind that was in flight when the budget fell starts again.
  world.client(1, 1);
  world.budget.limit(8);
  world.complete(1);
  world.budget.limit(10_000);
  expect(depthsOf(96, 1)).toEqual([32, 64]);
});

test("the budget of a removed shard is forgotten once its writes have ended", () => {
  const budgets = new WriteBudgets({ requestIteration: () => undefined });
  const [kept, removed] = [groupId(1), groupId(2)];
  const before = [budgets.of(kept), budgets.of(removed)];
  const write = budgets.of(removed).count(0);
  const isSame = (): boolean[] => {
    budgets.keepOnly([{ group: kept }]);
    return [kept, removed].map((group, at) => budgets.of(group) === before[at]);
  };
  expect(isSame()).toEqual([true, true]);
  write.end();
  expect(isSame()).toEqual([true, false]);
});

test("a write that ends twice cannot take the place of another", () => {
  const { budget } = new World(10);
  const write = budget.count(1);
  budget.count(1);
  write.end();
  expect(() => write.end()).toThrow("an admitted write ends once");
  expect(budget.isIdle).toBe(false);
});

test("a quiet client's write passes a full budget, and many such clients starve nobody", () => {
  const world = new World(8);
  const crowd = Array.from({ length: 20 }, () => world.client(1));
  expect(world.client(1, 2).started).toBe(1);
  for (let round = 0; round < 200; round += 1) {
    if (round < 12 || world.inFlight.length < 12) world.client(1, 3 + round);
    expect(world.inFlight.length).toBeLessThanOrEqual(12);
    if (round >= 12) world.complete(1);
  }
  expect(crowd.map(({ started }) => started)).not.toContain(0);
});
