import type { Argv } from "../checkers/model/index.ts";
import { multi, type Program, sendOne, show, type WorkloadOptions } from "../transactions/exchange.ts";
import { type Random, Violation, type World } from "../world/index.ts";

/** The true time at the start of a run. */
export const START_MS = 1_800_000_000_000;
const TTLS_MS = [1_000, 4_000, 3_600_000, 3_600_000] as const;
/** A node's time may be this far from the true time. */
const SLACK_MS = 1_500;
/** Most reads are for the latest keys, so that a key is read both during a fault and after it. */
const RECENT_KEYS = 6;

/** What the faults allow. All times are true times. */
export class Timeline {
  /** The periods in which a majority of the clocks was wrong, including the time that the nodes take to notice. */
  readonly wrongPeriods: { readonly fromMs: number; untilMs: number; readonly isAhead: boolean }[] = [];
  /** The time for which the whole cluster was off. The simulation skips it. */
  skippedMs = 0;
  /** No key has to expire before this time, because no majority of the clocks agrees. */
  frozenUntilMs = 0;
  readonly #world: World;

  constructor(world: World) {
    this.#world = world;
  }

  get nowMs(): number {
    return this.#world.age.wallStartMs + START_MS + this.skippedMs + this.#world.nowMs;
  }
}

interface Item {
  readonly write: Argv;
  readonly read: Argv;
  readonly sentMs: number;
  readonly repliedMs: number;
  readonly ttlMs: number;
  wasGone: boolean;
}

/** One client's keys and hash fields. Each is written once, and must expire at its time and stay gone. */
export class ExpiringKeys {
  readonly #items: Item[] = [];
  readonly #name: string;
  readonly #random: Random;
  readonly #timeline: Timeline;
  readonly #options: WorkloadOptions;
  #written = 0;

  constructor(name: string, world: World, timeline: Timeline) {
    this.#name = name;
    this.#random = world.random.stream(name);
    this.#timeline = timeline;
    this.#options = { moment: () => world.moment(), count: (what) => world.coverage.count(what) };
  }

  *next(isCrossShard: boolean): Program {
    const random = this.#random;
    if (this.#items.length === 0 || random.chance(0.3)) yield* this.#write(isCrossShard);
    else yield* this.#read(random.pick(random.chance(0.8) ? this.#items.slice(-RECENT_KEYS) : this.#items));
  }

  /** Ends only when a new TTL has been accepted and every key has been read. */
  *audit(isCrossShard: boolean): Program {
    while (!(yield* this.#write(isCrossShard)));
    for (const item of this.#items) while (!(yield* this.#read(item)));
  }

  *#write(isCrossShard: boolean): Program<boolean> {
    this.#written += 1;
    const key = `${this.#name}:${this.#written}`;
    const [ttlMs, sentMs] = [this.#random.pick(TTLS_MS), this.#timeline.nowMs];
    const ttl = this.#random.chance(0.7) ? ["px", `${ttlMs}`] : ["pxat", `${Math.floor(sentMs + ttlMs)}`];
    const isField = this.#random.chance(0.3);
    const write = isField ? ["hsetex", key, ...ttl, "fields", "1", "f", "v"] : ["set", key, "v", ...ttl];
    const result = yield* sendOne(this.#options, isCrossShard ? multi([write, ["mset", "a", "1", "b", "1"]]) : [write]);
    if (result.outcome !== "done") return false;
    const read = isField ? ["hget", key, "f"] : ["get", key];
    this.#items.push({ write, read, sentMs, repliedMs: this.#timeline.nowMs, ttlMs, wasGone: false });
    return true;
  }

  *#read(item: Item): Program<boolean> {
    const askedMs = this.#timeline.nowMs;
    const result = yield* sendOne(this.#options, [item.read]);
    if (result.outcome !== "done") return false;
    const { nowMs, wrongPeriods, frozenUntilMs } = this.#timeline;
    const detail = `${show([item.write])}, read ${Math.round(nowMs - item.sentMs)} ms later`;
    const since = wrongPeriods.filter(({ untilMs }) => untilMs >= item.sentMs);
    const wasSetAtWrongTime = since.some(({ fromMs }) => fromMs <= item.repliedMs);
    if (result.reply === null) {
      const mayBeEarly = wasSetAtWrongTime || since.some(({ isAhead }) => isAhead);
      if (!mayBeEarly && nowMs < item.sentMs + item.ttlMs - SLACK_MS)
        throw new Violation("no key expires early", detail);
      item.wasGone = true;
      return true;
    }
    if (item.wasGone) throw new Violation("an expired key never reappears", detail);
    const mayBeLate = wasSetAtWrongTime || askedMs < frozenUntilMs || since.some(({ untilMs }) => untilMs >= askedMs);
    if (!mayBeLate && askedMs > item.repliedMs + item.ttlMs + SLACK_MS)
      throw new Violation("no key expires late", detail);
    return true;
  }
}
