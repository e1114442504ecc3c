import type { Random } from "../world/index.ts";
import { BloomFilters } from "./bloom-filters.ts";
import { DocumentCopies, DocumentLists } from "./documents.ts";
import type { Program, WorkloadOptions } from "./exchange.ts";
import { LIST_DATABASE, setupOf, type TransactionClient } from "./workloads.ts";

/** The clients of the workloads on JSON documents and Bloom filters. It is used like `TransactionWorkloads`. */
export class BlobWorkloads {
  readonly clients: readonly TransactionClient[];
  readonly finalClients: readonly TransactionClient[];
  readonly #documents: DocumentLists;

  /** Some keys of each workload have the hash tag `tag`, so that a run can move them often. */
  constructor(random: Random, options: WorkloadOptions, tag: string) {
    const documents = new DocumentLists(options, tag);
    const copies = new DocumentCopies(options, tag);
    const filters = new BloomFilters(options, tag);
    const client = (name: string, next: (own: Random, name: string) => Program): TransactionClient => {
      const own = random.stream(name);
      return { name, setup: setupOf(LIST_DATABASE), next: () => next(own, name) };
    };
    this.#documents = documents;
    this.clients = [1, 2].flatMap((number) => [
      client(`documents-${number}`, (own, name) => documents.next(name, own)),
      client(`copies-${number}`, (own) => copies.next(own)),
      client(`filters-${number}`, (own) => filters.next(own)),
    ]);
    this.finalClients = [
      client("final documents", (_own, name) => documents.lists.readAll(name)),
      client("final copies", () => copies.audit()),
      client("final filters", () => filters.audit()),
    ];
  }

  check(): void {
    this.#documents.lists.check();
  }
}
