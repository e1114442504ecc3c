import { expect, test } from "vitest";
import { TickClock } from "./tick-clock.ts";

/** A fake node that chooses how far ahead its next tick is, and records the ticks that it gets. */
class World {
  nowMs = 0;
  ticksAhead = 1;
  #dueMs = 0;
  #told: [atMs: number, passed: number][] = [];
  readonly #clock: TickClock;

  constructor() {
    const tick = (passed: number): void => void this.#told.push([this.nowMs, passed]);
    const ahead = (): number => this.ticksAhead;
    const node = {
      tick,
      get ticksAhead() {
        return ahead();
      },
    };
    this.#clock = new TickClock({ monotonicMs: () => this.nowMs }, { tick: () => {} }, node, (ms) => {
      this.#dueMs = this.nowMs + ms;
    });
  }

  /** Simulates an event-loop iteration. */
  pass(): void {
    this.#clock.afterIteration();
  }

  /** Blocks the process until this time. */
  stall(untilMs: number): void {
    this.nowMs = untilMs;
  }

  /** Runs until this time. Returns the time of each delivery, with the number of ticks that had elapsed. */
  run(untilMs: number): [atMs: number, passed: number][] {
    while (this.#dueMs <= untilMs) {
      this.nowMs = Math.max(this.nowMs, this.#dueMs);
      this.#clock.onTimer();
      this.pass();
    }
    this.nowMs = untilMs;
    const told = this.#told;
    this.#told = [];
    return told;
  }
}

test("an active node gets each tick on time, however many iterations it runs", () => {
  const world = new World();
  expect(world.run(60)).toEqual([[50, 1]]);
  world.pass();
  world.pass();
  expect(world.run(160)).toEqual([
    [100, 1],
    [150, 1],
  ]);
});

test("a quiescent node is woken only for the ticks that it processes, and for the next tick once it is active", () => {
  const world = new World();
  world.ticksAhead = 5;
  expect(world.run(560)).toEqual([
    [50, 1],
    [300, 5],
    [550, 5],
  ]);
  world.stall(670);
  world.ticksAhead = 1;
  world.pass();
  expect(world.run(760)).toEqual([
    [700, 3],
    [750, 1],
  ]);
});

test("ticks that were missed in a stall are not delivered later", () => {
  const world = new World();
  world.run(50);
  world.stall(3_600_000);
  expect(world.run(3_600_050)).toEqual([
    [3_600_000, 1],
    [3_600_050, 1],
  ]);
});
