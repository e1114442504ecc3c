import type { Argv } from "../checkers/model/index.ts";
import type { Random } from "../world/index.ts";
import { BANK_DATABASES, Bank } from "./bank.ts";
import { Deployments } from "./deployments.ts";
import type { Program, WorkloadOptions } from "./exchange.ts";
import { expiringPair } from "./expiring-pairs.ts";
import { Exports } from "./exports.ts";
import { ListAppend, type Session } from "./list-append.ts";
import { MIGRATION_DATABASE, Migrations } from "./migrations.ts";
import { Pipelines } from "./pipelines.ts";
import { Tokens } from "./tokens.ts";

export const LIST_DATABASE = 11;
const LIST_CLIENTS = 3;
const BANK_CLIENTS = 2;
/** A change of functions locks all shards, which hides the races of the other workloads if it happens often. */
const DEPLOY_PROBABILITY = 0.1;
const WATCH_PROBABILITY = 0.25;
const SORT_PROBABILITY = 0.1;

export interface TransactionClient {
  readonly name: string;
  /** The first commands of each connection. It may be used only if all of them reply OK, which needs a coordinator. */
  readonly setup: readonly Argv[];
  /** The client has sessions of its own or is an operator's tool, so it never uses a proxy. */
  readonly isDirect?: boolean;
  /**
   * Returns the client's next piece of work. The previous one must have ended. `proxyOrder` is the `ordered-pipelines` of
   * the proxy that gets the first pipeline.
   */
  next(proxyOrder?: "no" | "slot"): Program;
}

export const setupOf = (database: number, isOrdered = false): Argv[] => [
  ["select", String(database)],
  ["sherd.option", "atomic-multi-key-commands", "yes"],
  ["sherd.option", "ordered-pipelines", isOrdered ? "yes" : "no"],
];

const direct = (client: TransactionClient): TransactionClient => ({ ...client, isDirect: true });

function tokenClientsOf(random: Random, options: WorkloadOptions): TransactionClient[] {
  const [tokens, own, setup] = [new Tokens(options), random.stream("tokens"), setupOf(LIST_DATABASE)];
  return [
    { name: "token-mover", setup, next: () => tokens.move(own) },
    { name: "token-stepper", setup, next: () => tokens.step() },
    { name: "token-lister", setup, next: () => tokens.list() },
  ];
}

/** The clients of all multi-key workloads. They use the databases 7 and 11 to 13, which nobody else may change. */
export class TransactionWorkloads {
  readonly clients: readonly TransactionClient[];
  /** Its replies are binary, so it needs connections that give one character for each byte. */
  readonly exporter: TransactionClient;
  /** It is optional, because it locks all shards now and then, which hides races of the other clients. */
  readonly migrator: TransactionClient;
  /** They are optional too, because they send many commands. */
  readonly pipeliners: readonly TransactionClient[];
  /** They are optional too, because their KEYS often locks all shards. */
  readonly tokenClients: readonly TransactionClient[];
  readonly #pipelines: Pipelines;
  readonly #migrations: Migrations;
  readonly #lists: ListAppend;
  readonly #bank: Bank;
  readonly #deployments: Deployments;

  constructor(random: Random, options: WorkloadOptions) {
    const [lists, bank] = [new ListAppend(options), new Bank(options)];
    const client = (
      name: string,
      setup: readonly Argv[],
      next: (name: string, own: Random) => Program,
    ): TransactionClient => {
      const own = random.stream(name);
      return { name, setup, next: () => next(name, own) };
    };
    const session: Session = { key: `session:${random.below(100)}`, id: undefined, sequence: 0 };
    let pairs = 0;
    const deployments = new Deployments(options);
    this.#lists = lists;
    this.#bank = bank;
    this.#deployments = deployments;
    const exports = new Exports(options, LIST_DATABASE);
    this.exporter = direct(client("exports", setupOf(LIST_DATABASE), (_name, own) => exports.next(own)));
    this.#migrations = new Migrations(options);
    this.migrator = direct(
      client("migrations", setupOf(MIGRATION_DATABASE), (_name, own) => this.#migrations.next(own)),
    );
    this.#pipelines = new Pipelines(options);
    this.pipeliners = [true, false, false].map((isOrdered, at) =>
      client(`pipelines-${at + 1}`, setupOf(LIST_DATABASE, isOrdered), (name, own) =>
        this.#pipelines.next(name, own, isOrdered),
      ),
    );
    this.tokenClients = tokenClientsOf(random, options);
    this.clients = [
      ...Array.from({ length: LIST_CLIENTS }, (_, at) =>
        client(`lists-${at + 1}`, setupOf(LIST_DATABASE, at === 0), (name, own) =>
          own.chance(WATCH_PROBABILITY) ? lists.watch(name, own) : lists.pipeline(name, own, at === 0),
        ),
      ),
      direct(client("retries", setupOf(LIST_DATABASE), (name, own) => lists.retry(name, own, session))),
      ...Array.from({ length: BANK_CLIENTS }, (_, at) =>
        client(`bank-${at + 1}`, setupOf(BANK_DATABASES[0]), (_name, own) => {
          if (own.chance(SORT_PROBABILITY)) return bank.sort(own);
          return own.chance(WATCH_PROBABILITY) ? bank.watch(own) : bank.pipeline(own);
        }),
      ),
      client("pairs", setupOf(LIST_DATABASE), (_name, own) => {
        pairs += 1;
        return expiringPair(options, own, `pair:${pairs}`);
      }),
      client("functions", setupOf(LIST_DATABASE), (_name, own) =>
        !deployments.hasLibrary || own.chance(DEPLOY_PROBABILITY) ? deployments.change(own) : deployments.call(own),
      ),
      client("callers", setupOf(LIST_DATABASE), (_name, own) => deployments.call(own)),
    ];
  }

  /** Whether a client has seen a function library that has not been deleted since. */
  get hasLibrary(): boolean {
    return this.#deployments.hasLibrary;
  }

  /** The clients that verify the final state. Run one piece of work of each, after the faults and the other clients. */
  get finalClients(): readonly TransactionClient[] {
    return [
      { name: "final reads", setup: setupOf(LIST_DATABASE), next: () => this.#lists.readAll("final") },
      { name: "final audit", setup: setupOf(BANK_DATABASES[0]), next: () => this.#bank.audit() },
      { name: "final calls", setup: setupOf(LIST_DATABASE), next: () => this.#deployments.audit() },
      { name: "final migration", setup: setupOf(MIGRATION_DATABASE), next: () => this.#migrations.audit() },
    ];
  }

  /** Throws a `Violation` unless the history is strictly serializable. The other workloads check each reply at once. */
  check(): void {
    this.#lists.check();
    this.#pipelines.check();
  }
}
