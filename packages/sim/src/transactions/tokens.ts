import { showReply } from "../checkers/model/index.ts";
import { type Random, Violation } from "../world/index.ts";
import { type Program, sendOne, type WorkloadOptions } from "./exchange.ts";

const TOKENS = 3;
const PLACES = 4;
/** The steps are never deleted, so this limits the size of a listing. */
const STEPS_MAX = 200;

/** Renames the one key that exists to the next one. The first call creates the token. */
const MOVE = `for at, key in ipairs(KEYS) do
  if redis.call('exists', key) == 1 then return redis.call('rename', key, KEYS[at % #KEYS + 1]) end
end
return redis.call('set', KEYS[1], 1)`;

const placesOf = (token: number): string[] => Array.from({ length: PLACES }, (_, at) => `token:${token}:${at}`);
const stepOf = (number: number): string => `token:step:${number}`;

/**
 * Checks that KEYS sees one moment. Each token is one key that is renamed among several shards, so it must be listed
 * exactly once. The steps are keys that one client creates in order, so the listed ones must have no gap.
 */
export class Tokens {
  readonly #options: WorkloadOptions;
  readonly #created: Set<number> = new Set();
  #steps = 0;

  constructor(options: WorkloadOptions) {
    this.#options = options;
  }

  *move(random: Random): Program {
    const token = random.below(TOKENS);
    const result = yield* sendOne(this.#options, [["eval", MOVE, String(PLACES), ...placesOf(token)]]);
    if (result.outcome === "done") this.#created.add(token);
  }

  /** Only one client may call this. */
  *step(): Program {
    for (let count = 0; count < 3 && this.#steps < STEPS_MAX; count += 1) {
      const result = yield* sendOne(this.#options, [["set", stepOf(this.#steps), "1"]]);
      if (result.outcome === "done") this.#steps += 1;
    }
    yield* this.list();
  }

  *list(): Program {
    const options = this.#options;
    const [created, steps, wasPromised] = [new Set(this.#created), this.#steps, options.hasKeyViews?.() ?? true];
    const result = yield* sendOne(options, [["keys", "token:*"]]);
    if (result.outcome !== "done" || !wasPromised || options.hasKeyViews?.() === false) return;
    options.count("tokens: listing checked");
    const keys = [result.reply].flat();
    const fail = (what: string): never => {
      throw new Violation("KEYS sees one moment", `${what}: ${showReply(result.reply)}`);
    };
    let listed = 0;
    for (let token = 0; token < TOKENS; token += 1) {
      const count = keys.filter((key) => placesOf(token).includes(key as string)).length;
      if (count > 1 || (count === 0 && created.has(token))) fail(`token ${token} is listed ${count} times`);
      listed += count;
    }
    for (let number = 0; number < Math.max(steps, keys.length - listed); number += 1)
      if (!keys.includes(stepOf(number))) fail(`step ${number} is missing`);
  }
}
