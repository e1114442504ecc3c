import { checkSerializable, type ListStep, type ListTransaction } from "../checkers/index.ts";
import type { Argv } from "../checkers/model/index.ts";
import type { Random } from "../world/index.ts";
import { type Program, type Request, type Result, send, type WorkloadOptions } from "./exchange.ts";
import { end } from "./list-append.ts";
import { asTransaction, commandOf, drawRequest, type ListRequest } from "./list-requests.ts";

/** Two lists share each hash tag, and so are always in one shard. */
const TAGS = 4;
const APPENDS_MAX = 48;
const PIPELINE_MAX = 24;
const READ_TRANSACTION_PROBABILITY = 0.25;

type Kind = "get" | "read" | "append" | "longAppend" | "mget" | "any";

/** Each pipeline draws its requests from one of these lists. */
const MIXES: readonly (readonly Kind[])[] = [
  ["get", "append"],
  ["get", "get", "get", "append"],
  ["get", "mget"],
  ["mget"],
  ["get", "append", "mget"],
  ["get", "get", "get", "append", "append", "append", "mget", "any"],
  ["read", "append"],
  ["read", "read", "mget"],
  ["get", "read", "read", "append", "append", "append", "any"],
  ["get", "append", "append", "longAppend", "mget"],
];

/**
 * Reads that are no lookups. The longest common subsequence of a string and itself is that string, and exceeds the work of
 * a logged read from 37 elements on.
 */
const READS: readonly ((key: string) => Argv)[] = [
  (key) => ["getrange", key, "0", "-1"],
  (key) => ["lcs", key, key],
  (key) => ["lcs", key, key],
  (key) => ["eval_ro", "return redis.call('get', KEYS[1])", "1", key],
  (key) => ["eval_ro", "return redis.call('lcs', KEYS[1], KEYS[1])", "1", key],
];

/** Commands that use no keys, and so must not disturb the requests around them. Nobody subscribes to the channel. */
const KEYLESS: readonly Argv[] = [["ping"], ["publish", "pipelines", "message"], ["time"]];
const KEYLESS_EVERY = 5;

const tagOf = ({ key }: ListStep): string => key.slice(0, key.indexOf("}"));

/**
 * Deep pipelines that mix reads, writes, MGETs, cross-shard requests and commands without keys, as those of a connection
 * that a whole program shares. The history must be strictly serializable, in an order that agrees with each
 * pipeline's.
 */
export class Pipelines {
  readonly #options: WorkloadOptions;
  readonly #history: ListTransaction[] = [];
  readonly #active: { key: string; appends: number }[] = [];
  #lists = 0;
  #elements = 0;
  #requests = 0;

  constructor(options: WorkloadOptions) {
    this.#options = options;
  }

  /** `isOrdered` is the connection's option `ordered-pipelines`. */
  *next(client: string, random: Random, isOrdered: boolean): Program {
    const mix = random.pick(MIXES);
    const transactions: ListTransaction[] = [];
    const requests = Array.from({ length: 2 + random.below(PIPELINE_MAX - 1) }, () => {
      const [steps, request] = this.#draw(random.pick(mix), random);
      const tags = steps.map(tagOf);
      const behind = transactions.filter(
        (earlier) => isOrdered || earlier.steps.some((it) => tags.includes(tagOf(it))),
      );
      const name = `${client} ${request.how}`;
      transactions.push({ name, steps, behind, began: this.#options.moment(), ended: 0, outcome: "open" });
      return request;
    });
    this.#history.push(...transactions);
    // With gaps, commands arrive when some of the earlier ones have completed and others have not.
    const how = random.chance(0.5) ? { gapMs: 2 ** random.between(-2, 3) } : {};
    const sent = requests.flatMap(({ request }) => [request, ...this.#keylessRequests()]);
    const results = yield* send(this.#options, sent, how);
    for (const [at, transaction] of transactions.entries()) {
      const request = requests[at] as ListRequest;
      end(transaction, transaction.steps, request, results[sent.indexOf(request.request)] as Result);
    }
  }

  check(): void {
    checkSerializable(this.#history);
  }

  #keylessRequests(): Request[] {
    this.#requests += 1;
    if (this.#requests % KEYLESS_EVERY !== 0) return [];
    return [[KEYLESS[(this.#requests / KEYLESS_EVERY) % KEYLESS.length] as Argv]];
  }

  #draw(kind: Kind, random: Random): [ListStep[], ListRequest] {
    if (kind === "mget") {
      const steps = Array.from({ length: 2 + random.below(3) }, () => this.#drawStep(false, random));
      const request = [["mget", ...steps.map(({ key }) => key)]];
      return [steps, { ...asTransaction(steps), how: "MGET", request }];
    }
    if (kind === "any") {
      const steps = Array.from({ length: 2 + random.below(2) }, () => this.#drawStep(random.chance(0.7), random));
      return [steps, drawRequest(random, steps)];
    }
    if (kind === "longAppend") {
      const append = this.#drawStep(true, random);
      const steps = [append, { key: append.key, read: undefined }];
      const request = [["multi"], commandOf(append), ["lcs", append.key, append.key], ["exec"]];
      return [steps, { ...asTransaction(steps), request }];
    }
    const step = this.#drawStep(kind === "append", random);
    if (kind === "read" && random.chance(READ_TRANSACTION_PROBABILITY)) {
      const steps = [step, { key: step.key, read: undefined }];
      const request = [["multi"], commandOf(step), ["lcs", step.key, step.key], ["exec"]];
      return [steps, { ...asTransaction(steps), request }];
    }
    const command = kind === "read" ? random.pick(READS)(step.key) : commandOf(step);
    return [[step], { how: "command", request: [command], repliesOf: (reply) => [reply] }];
  }

  #drawStep(isAppend: boolean, random: Random): ListStep {
    const at = random.below(2 * TAGS);
    let list = this.#active[at];
    if (list === undefined || list.appends >= APPENDS_MAX) {
      this.#lists += 1;
      list = { key: `s{${at % TAGS}}${this.#lists}`, appends: 0 };
      this.#active[at] = list;
    }
    if (!isAppend) return { key: list.key, read: undefined };
    list.appends += 1;
    this.#elements += 1;
    return { key: list.key, append: this.#elements };
  }
}
