import { coverageProbe, type GroupId } from "../../base/index.ts";
import { bulk, noEffectError, type Reply } from "../../execution/commands/index.ts";
import {
  EMPTY_VIEW_REPLY,
  LOCK,
  LOCK_CODEC,
  LOCKED_KEY_VIEW,
  VIEW_REPLIES_CODEC,
  VIEW_REPLY_CODEC,
  VIEW_REQUEST_CODEC,
  type ViewReply,
} from "../../execution/state-machine/index.ts";
import type { PendingRequest } from "../replica/index.ts";
import type { BatchLoopServices } from "./batch-loop-services.ts";
import type { Task } from "./tasks.ts";

/** Each node runs only a few KEYS commands at a time, so only a large cluster can reach this limit. */
const WAITING_MAX = 256;
/** The requests that share one batch. Each takes a pass over the memtables, while all writes wait. */
const BATCH_VIEWS_MAX = 4;

const UNAVAILABLE = noEffectError("CLUSTERDOWN", "KEYS needs every shard, and one of them does not answer");
const TOO_MANY = noEffectError("TRYAGAIN", `${WAITING_MAX} KEYS commands are already waiting for the coordinator`);
const LOST: ViewReply = { ...EMPTY_VIEW_REPLY, status: "lost" };

/**
 * Opens views of the keys of all shards at one moment, for KEYS. A batch locks every shard as a whole, has each leader
 * open a view, and releases the locks. The keys are read afterwards, while writes go on.
 *
 * The batch needs no commit record. A leader opens the view only if the lock is still held, so all shards were locked at
 * the moment before the first view was requested.
 */
export class KeyViewOpener {
  readonly #services: BatchLoopServices;
  /** The requests without a reply. Those of the running batch come first. */
  readonly #waiting: PendingRequest[] = [];

  constructor(services: BatchLoopServices) {
    this.#services = services;
  }

  submit(pending: PendingRequest): void {
    if (this.#waiting.length >= WAITING_MAX) pending.request.complete(TOO_MANY);
    else this.#waiting.push(pending);
  }

  /** Removes the requests that have no reply yet, for the next coordinator. */
  takeAll(): PendingRequest[] {
    return this.#waiting.splice(0);
  }

  *run(): Task<never> {
    for (;;) {
      yield () => this.#waiting.length > 0;
      const requests = this.#waiting.slice(0, BATCH_VIEWS_MAX);
      const replies = yield* this.#services.mutex.run(this.#open(requests));
      this.#waiting.splice(0, requests.length);
      for (const [at, { request }] of requests.entries())
        request.complete(replies?.[at] ?? this.#services.shards.anyDownError ?? UNAVAILABLE);
    }
  }

  *#open(requests: readonly PendingRequest[]): Task<Reply[] | undefined> {
    const { shards } = this.#services;
    yield* shards.refresh();
    const groups = shards.all;
    if (shards.table.hasGaps || groups.some((group) => shards.isDown(group))) return undefined;
    coverageProbe("coordinator: opens views of keys");
    const batch = this.#services.nextId();
    const lock = [LOCK_CODEC.encode({ batch, keys: [], isWholeShard: true, listed: [] })];
    const locked = yield* shards.sendAll(groups.map((group) => ({ group, spec: LOCK, args: lock })));
    const messages = requests.flatMap(({ args }) => {
      const request = VIEW_REQUEST_CODEC.decode(args[0] as Uint8Array);
      const open = [VIEW_REQUEST_CODEC.encode(request.action === "open" ? { ...request, batch } : request)];
      return groups.map((group) => ({ group, spec: LOCKED_KEY_VIEW, args: open }));
    });
    const opened = locked.includes(undefined) ? undefined : yield* shards.sendAll(messages);
    shards.finish(groups, batch);
    return opened && requests.map((_, at) => joined(groups, opened.slice(at * groups.length)));
  }
}

function joined(groups: readonly GroupId[], replies: readonly (Uint8Array | undefined)[]): Reply {
  const replyAt = (at: number): ViewReply => (replies[at] === undefined ? LOST : VIEW_REPLY_CODEC.decode(replies[at]));
  return bulk(VIEW_REPLIES_CODEC.encode(new Map(groups.map((group, at) => [group, replyAt(at)]))));
}
