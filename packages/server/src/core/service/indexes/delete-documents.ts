import { latin1Bytes } from "../../base/index.ts";
import {
  type CommandSpec,
  commandByName,
  type ErrorReply,
  integer,
  type Outcome,
  type Reply,
} from "../../execution/commands/index.ts";
import { SEARCH_MS_MAX } from "../../execution/state-machine/index.ts";
import type { NodeApi } from "../../node/index.ts";
import { type Dispatcher, groupByShard } from "../dispatch/index.ts";
import type { KeyspaceClient } from "../keyspace/index.ts";
import { BUILD_WAIT_MS, type SearchPlan } from "./cluster-search.ts";

/** A search lists this many keys in all shards together, and at least PAGE_KEYS_MIN in each. */
const PAGE_KEYS = 32_768;
const PAGE_KEYS_MIN = 512;
/** The keys that are deleted at once. Their UNLINK commands must not delay a shard's other clients for long. */
const BATCH_KEYS_MAX = 1_024;
const BATCH_BYTES_MAX: number = 1024 * 1024;

const UNLINK = commandByName(latin1Bytes("unlink")) as CommandSpec;

export interface DeletionDependencies {
  readonly node: NodeApi;
  readonly dispatcher: Dispatcher;
  readonly client: KeyspaceClient;
  /** Counts the deletions that may have taken effect. */
  readonly outcome: Outcome;
  search(plan: SearchPlan, done: (reply: Reply) => void): void;
  /** Returns an error if the client may not go on deleting. */
  check(): ErrorReply | undefined;
}

/**
 * Deletes the documents of an index, for FT.DROPINDEX DD. It repeatedly lists the first documents of each shard, and
 * deletes them. A shard lists the oldest writes first, so the documents that existed at the start are gone after a
 * known number of rounds. It stops there, however many documents other clients add meanwhile.
 */
export class DocumentDeletion {
  readonly #deps: DeletionDependencies;
  readonly #name: Uint8Array;
  readonly #done: (error: ErrorReply | undefined) => void;
  readonly #pageKeys: number;
  /** Undefined until the first search has counted the documents. */
  #roundsLeft: number | undefined;

  constructor(deps: DeletionDependencies, name: Uint8Array, done: (error: ErrorReply | undefined) => void) {
    this.#deps = deps;
    this.#name = name;
    this.#done = done;
    this.#pageKeys = Math.max(PAGE_KEYS_MIN, Math.floor(PAGE_KEYS / Math.max(1, deps.node.map.shards.length)));
  }

  start(): void {
    const words = ["*", "NOCONTENT", "LIMIT", "0", String(this.#pageKeys)];
    const keys: Uint8Array[] = [];
    const plan: SearchPlan = {
      args: [this.#name, ...words.map((one) => latin1Bytes(one))],
      offset: 0,
      // The versions of different shards are unrelated, so a merged page could leave one shard out for ever.
      count: Number.POSITIVE_INFINITY,
      isDescending: false,
      hasContent: false,
      // A document that an added field makes invalid must stay.
      needsCurrentIndex: true,
      timeoutMs: SEARCH_MS_MAX,
      buildWaitMs: BUILD_WAIT_MS,
      newReply: (total) => ({ add: ({ key }) => void keys.push(key), finish: () => integer(total) }),
    };
    this.#deps.search(plan, (reply) => this.#onPage(reply, keys));
  }

  #onPage(reply: Reply, keys: readonly Uint8Array[]): void {
    if (reply.type === "error") return this.#done(reply);
    const total = reply.type === "integer" ? Number(reply.value) : 0;
    // The further rounds are for documents that have been written again, or have moved, and so are listed later.
    this.#roundsLeft ??= 2 * Math.ceil(total / this.#pageKeys);
    this.#roundsLeft = keys.length >= total ? 0 : this.#roundsLeft - 1;
    this.#deleteFrom(keys, 0);
  }

  #deleteFrom(keys: readonly Uint8Array[], from: number): void {
    const { node, dispatcher, client, outcome } = this.#deps;
    const refusal = this.#deps.check();
    if (refusal !== undefined) return this.#done(refusal);
    if (from === keys.length) return this.#roundsLeft === 0 ? this.#done(undefined) : this.start();
    let to = from;
    for (let bytes = 0; to < keys.length && to - from < BATCH_KEYS_MAX && bytes < BATCH_BYTES_MAX; to += 1)
      bytes += (keys[to] as Uint8Array).length;
    const parts = groupByShard(UNLINK, keys.slice(from, to), 0, node);
    if ("type" in parts) return this.#done(parts as ErrorReply);
    let pending = parts.size;
    let failure: ErrorReply | undefined;
    const complete = (reply: Reply): void => {
      outcome.onReply(reply);
      if (reply.type === "error") failure ??= reply;
      pending -= 1;
      if (pending > 0) return;
      if (failure === undefined) this.#deleteFrom(keys, to);
      else this.#done(failure);
    };
    for (const [group, { slot, args }] of parts) {
      client.recordWrite?.(group);
      outcome.onSent();
      const write = { spec: UNLINK, args, slot, redirect: false, allowStale: false, complete };
      dispatcher.executeWhenAdmitted(write, "FT.DROPINDEX", false);
    }
  }
}
