import { expect, test } from "vitest";
import { groupId } from "../../base/index.ts";
import { BUDGET_TICKS, WriteBudgets } from "./write-budgets.ts";

/** Clients that start writes as long as they may, to a shard that completes them in order. */
class World {
  readonly budgets = new WriteBudgets({ requestIteration: () => undefined });
  readonly budget = this.budgets.of(groupId(1));
  readonly inFlight: Client[] = [];

  constructor(writesMax: number) {
    this.budget.limit(writesMax);
  }

  client(writes: number): Client {
    const client = new Client(this, writes);
    client.runTimeSlice();
    return client;
  }

  complete(count: number): void {
    for (const client of this.inFlight.splice(0, count)) {
      client.inFlight -= 1;
      this.budget.end();
    }
    this.budgets.runIteration();
  }
}

class Client {
  inFlight = 0;
  started = 0;
  readonly #world: World;
  readonly #writes: number;

  constructor(world: World, writes: number) {
    this.#world = world;
    this.#writes = writes;
  }

  runTimeSlice(): boolean {
    const { budget, inFlight } = this.#world;
    while (this.started < this.#writes && budget.admits(this, this.inFlight)) {
      budget.begin();
      inFlight.push(this);
      this.inFlight += 1;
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
  const order: Client[] = [];
  while (world.inFlight.length > 0) {
    expect(world.inFlight.length).toBeLessThanOrEqual(10);
    order.push(...world.inFlight.slice(0, 7));
    world.complete(7);
  }
  expect(order.every((client, at) => client === crowd[at]) && order.length).toBe(1_000);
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
