import { assert } from "sherd/core/base";
import { Age } from "./age.ts";
import { Coverage } from "./coverage.ts";
import { EventQueue } from "./queue.ts";
import { Random } from "./random.ts";
import { Trace } from "./trace.ts";
import { Violation } from "./violation.ts";

/** A run with more events than this is considered to be in a livelock. */
const EVENTS_MAX = 5_000_000;

/** The virtual clock, the event queue and the root random stream of a run. */
export class World {
  readonly seed: bigint;
  readonly random: Random;
  readonly age: Age;
  readonly trace: Trace;
  readonly coverage: Coverage = new Coverage();
  eventsMax: number = EVENTS_MAX;
  readonly #queue: EventQueue = new EventQueue();
  readonly #observers: { readonly everyMs: number; readonly look: () => void; dueMs: number }[] = [];
  #nowMs = 0;
  #events = 0;
  /** The virtual time of each moment. */
  readonly #momentsMs: number[] = [0];

  constructor(seed: bigint, print?: (line: string) => void, isOld = false) {
    this.seed = seed;
    this.random = new Random(seed);
    this.age = new Age(this.random.stream("age"), isOld);
    this.trace = new Trace(() => this.#nowMs, print);
  }

  get nowMs(): number {
    return this.#nowMs;
  }

  get events(): number {
    return this.#events;
  }

  get lastMoment(): number {
    return this.#momentsMs.length - 1;
  }

  /** Advances the logical clock, which orders the clients' observations even at the same virtual time. */
  moment(): number {
    return this.#momentsMs.push(this.#nowMs) - 1;
  }

  /** Returns the virtual time of a moment, or infinity if that has not come yet. */
  msOf(moment: number): number {
    return this.#momentsMs[moment] ?? Number.POSITIVE_INFINITY;
  }

  after(delayMs: number, event: () => void): void {
    assert(delayMs >= 0, "nothing is scheduled in the past");
    this.#queue.push(this.#nowMs + delayMs, event);
  }

  /** Calls `look` between two events, whenever at least `everyMs` have passed. It is no event, and must only read. */
  observe(everyMs: number, look: () => void): void {
    this.#observers.push({ everyMs, look, dueMs: this.#nowMs + everyMs });
  }

  #advanceTo(nowMs: number): void {
    this.#nowMs = nowMs;
    for (const observer of this.#observers) {
      if (nowMs < observer.dueMs) continue;
      observer.dueMs = nowMs + observer.everyMs;
      observer.look();
    }
  }

  runFor(ms: number, enough?: () => boolean): void {
    this.run(this.#nowMs + ms, enough);
  }

  /** Runs events until virtual time reaches `untilMs`, or until `enough` returns true. */
  run(untilMs: number, enough: () => boolean = () => false): void {
    while (!enough()) {
      const nextMs = this.#queue.nextMs;
      if (nextMs === undefined || nextMs > untilMs) {
        this.#advanceTo(Math.max(this.#nowMs, untilMs));
        return;
      }
      this.#advanceTo(nextMs);
      this.#events += 1;
      if (this.#events > this.eventsMax) throw new Violation("the run terminates", `${this.eventsMax} events happened`);
      (this.#queue.pop() as () => void)();
    }
  }
}
