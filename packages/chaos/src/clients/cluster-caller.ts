import type { NodeSpec } from "@sherd/testkit";
import type { AttemptResult, Caller } from "./caller.ts";

/** Connect timeout. The nodes are on this host, so only a partitioned node takes this long. */
export const CONNECT_TIMEOUT_MS = 1_500;

export interface Seed {
  readonly host: string;
  readonly port: number;
}

/** Adapts a cluster client library. */
export interface ClusterLibrary<Client> {
  readonly name: string;
  /** `seeds` returns the nodes' current addresses. */
  connect(seeds: () => readonly Seed[], replyTimeoutMs: number): Client;
  call(client: Client, key: string, args: readonly string[]): Promise<AttemptResult>;
  disconnect(client: Client): void;
}

/** Calls the nodes' cluster ports through a library that follows MOVED redirections. */
export class ClusterCaller<Client> implements Caller {
  readonly kind: string;
  /** Later commands can overtake a redirected command. */
  readonly keepsOrder = false;
  readonly #library: ClusterLibrary<Client>;
  readonly #nodes: () => readonly NodeSpec[];
  readonly #replyTimeoutMs: number;
  #client: Client;

  /** `nodes` returns the nodes' current addresses. */
  constructor(library: ClusterLibrary<Client>, nodes: () => readonly NodeSpec[], replyTimeoutMs: number) {
    this.kind = library.name;
    this.#library = library;
    this.#nodes = nodes;
    this.#replyTimeoutMs = replyTimeoutMs;
    this.#client = this.#connect();
  }

  async call(key: string, args: readonly string[]): Promise<AttemptResult> {
    return await this.#library.call(this.#client, key, args);
  }

  reconnect(): void {
    this.close();
    this.#client = this.#connect();
  }

  close(): void {
    this.#library.disconnect(this.#client);
  }

  #connect(): Client {
    const seeds = (): readonly Seed[] => this.#nodes().map(({ host, clusterPort }) => ({ host, port: clusterPort }));
    return this.#library.connect(seeds, this.#replyTimeoutMs);
  }
}
