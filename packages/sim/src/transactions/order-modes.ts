import { checkSerializable, type ListStep, type ListTransaction } from "../checkers/index.ts";
import type { Random } from "../world/index.ts";
import { type Program, type Result, send, type WorkloadOptions, watchAndRead } from "./exchange.ts";
import { end } from "./list-append.ts";
import { asTransaction, commandOf, drawRequest, type ListRequest, takeReply } from "./list-requests.ts";
import { LIST_DATABASE, setupOf, type TransactionClient } from "./workloads.ts";

/** The values of the connection's option. With `default`, the proxy's applies, or else the cluster's, which keeps changing. */
const MODES = ["slot", "slot", "default", "default", "no", "yes"] as const;
type Mode = (typeof MODES)[number];

const APPENDS_MAX = 48;
const PIPELINE_MAX = 12;
const STEADY_GAP_MS = 30;
const WATCH_PROBABILITY = 0.15;
const CHAIN_PROBABILITY = 0.3;
const SCRIPT_PROBABILITY = 0.3;

interface Drawn {
  readonly steps: readonly ListStep[];
  readonly request: ListRequest;
}

const setupFor = (mode: Mode): TransactionClient["setup"] => [
  ...setupOf(LIST_DATABASE),
  ["sherd.option", "ordered-pipelines", mode],
];

const asCommand = (steps: readonly ListStep[]): Drawn => ({
  steps,
  request: { how: "command", request: steps.map(commandOf), repliesOf: (reply) => [reply] },
});

const asMget = (steps: readonly ListStep[]): Drawn => ({
  steps,
  request: { ...asTransaction(steps), how: "MGET", request: [["mget", ...steps.map(({ key }) => key)]] },
});

const tagOf = ({ key }: ListStep): string => key.slice(key.indexOf("{") + 1, key.indexOf("}"));

/** Pipelines in each mode of `ordered-pipelines`. The history must agree with all the order that the mode promises. */
export class OrderModes {
  readonly clients: readonly TransactionClient[];
  readonly #options: WorkloadOptions;
  readonly #tags: readonly string[];
  readonly #shardOf: (tag: string) => number | undefined;
  readonly #history: ListTransaction[] = [];
  readonly #appends: Map<string, number> = new Map();
  #elements = 0;

  /** Each of the `tags` has one list at a time. `shardOf` must return undefined if slots may move. */
  constructor(
    random: Random,
    options: WorkloadOptions,
    tags: readonly string[],
    shardOf: (tag: string) => number | undefined,
  ) {
    this.#options = options;
    this.#tags = tags;
    this.#shardOf = shardOf;
    this.clients = MODES.map((mode, at) => {
      const name = `order-${mode}-${at + 1}`;
      const own = random.stream(name);
      return {
        name,
        setup: setupFor(mode),
        next: (proxyOrder) =>
          own.chance(WATCH_PROBABILITY)
            ? this.#watch(name, own)
            : this.#pipeline(name, own, mode === "default" ? (proxyOrder ?? mode) : mode),
      };
    });
  }

  /** Writes steadily to the first tag, so that it has requests in flight whenever that slot moves. */
  steadyWriter(random: Random): TransactionClient {
    const name = "order-steady";
    const own = random.stream(name);
    const draw = (): Drawn => asCommand([this.#drawStep(own, true, this.#tags[0])]);
    const next = (): Program =>
      this.#send(name, Array.from({ length: 2 * PIPELINE_MAX }, draw), "slot", { gapMs: STEADY_GAP_MS });
    return { name, setup: setupFor("slot"), next };
  }

  check(): void {
    checkSerializable(this.#history);
  }

  *#pipeline(client: string, random: Random, mode: Mode): Program {
    const [singleShare, writeShare] = [random.pick([0.1, 0.6, 0.8]), random.pick([0.2, 0.6])];
    const all = Array.from({ length: 2 + random.below(PIPELINE_MAX - 1) }, () =>
      this.#draw(random, random.chance(singleShare), random.chance(writeShare)),
    );
    if (random.chance(CHAIN_PROBABILITY)) all.unshift(...this.#drawChain(random));
    yield* this.#send(client, all, mode, random.chance(0.5) ? { gapMs: 2 ** random.between(-2, 6) } : {});
  }

  /** Returns a write, a read and a write. The second write is ordered after the first one only through the read's keys. */
  #drawChain(random: Random): Drawn[] {
    const [first, shared, last] = Array.from({ length: 3 }, () => random.pick(this.#tags));
    const appends = [first, shared].map((tag) => this.#drawStep(random, true, tag));
    return [
      { steps: appends, request: asTransaction(appends) },
      asMget([shared, last].map((tag) => this.#drawStep(random, false, tag))),
      asCommand([this.#drawStep(random, true, last)]),
    ];
  }

  *#send(client: string, all: readonly Drawn[], mode: Mode, how: { readonly gapMs?: number }): Program {
    const transactions: ListTransaction[] = [];
    for (const drawn of all) {
      const behind = transactions.filter((_, at) => this.#areOrdered(all[at] as Drawn, drawn, mode));
      transactions.push(this.#begin(`${client} ${drawn.request.how}`, drawn.steps, behind));
    }
    const results = yield* send(
      this.#options,
      all.map(({ request }) => request.request),
      how,
    );
    for (const [at, { steps, request }] of all.entries())
      end(transactions[at] as ListTransaction, steps, request, results[at] as Result);
  }

  /** The client changes its own watched key just before EXEC, which must therefore not commit after that write. */
  *#watch(client: string, random: Random): Program {
    const write = this.#draw(random, true, true);
    const read: ListStep = { key: (write.steps[0] as ListStep).key, read: undefined };
    const replies = yield* watchAndRead(this.#options, [read.key], [commandOf(read)]);
    if (replies === undefined) return;
    takeReply(read, replies[0]);
    const steps = [this.#drawStep(random, true), this.#drawStep(random, true)];
    const exec = asTransaction(steps);
    const first = this.#begin(`${client} command`, write.steps, []);
    const second = this.#begin(`${client} WATCH`, [read, ...steps], [first]);
    const results = yield* send(this.#options, [write.request.request, exec.request], { continues: true });
    const [written, result] = results as [Result, Result];
    end(first, write.steps, write.request, written);
    end(second, steps, exec, result.outcome === "done" && result.reply === null ? { outcome: "refused" } : result);
  }

  #areOrdered(earlier: Drawn, later: Drawn, mode: Mode): boolean {
    if (mode === "yes" || earlier.steps.some((step) => later.steps.map(tagOf).includes(tagOf(step)))) return true;
    const [first, second] = [this.#shardsOf(earlier), this.#shardsOf(later)];
    if (first.includes(undefined) || second.includes(undefined)) return false;
    return first.length > 1 || second.length > 1 ? mode === "no" : first[0] === second[0];
  }

  /** A script's steps do not say where it runs, because it need not declare its keys. */
  #shardsOf({ steps, request }: Drawn): (number | undefined)[] {
    if (request.how.startsWith("eval")) return [undefined];
    return [...new Set(steps.map((step) => this.#shardOf(tagOf(step))))];
  }

  #begin(name: string, steps: readonly ListStep[], behind: readonly ListTransaction[]): ListTransaction {
    const transaction: ListTransaction = {
      name,
      steps,
      behind,
      began: this.#options.moment(),
      ended: 0,
      outcome: "open",
    };
    this.#history.push(transaction);
    return transaction;
  }

  #draw(random: Random, isSingle: boolean, isWrite: boolean): Drawn {
    const steps = Array.from({ length: isSingle ? 1 : 2 }, () => this.#drawStep(random, isWrite));
    if (isSingle) return asCommand(steps);
    if (random.chance(SCRIPT_PROBABILITY)) return { steps, request: drawRequest(random, steps) };
    return isWrite || random.chance(0.3) ? { steps, request: asTransaction(steps) } : asMget(steps);
  }

  #drawStep(random: Random, isAppend: boolean, tag = random.pick(this.#tags)): ListStep {
    const appends = this.#appends.get(tag) ?? 0;
    const key = `s{${tag}}order${Math.floor(appends / APPENDS_MAX)}`;
    if (!isAppend) return { key, read: undefined };
    this.#appends.set(tag, appends + 1);
    this.#elements += 1;
    return { key, append: this.#elements };
  }
}
