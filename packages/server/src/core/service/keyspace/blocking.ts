import { assert, inDatabase, type Slot } from "../../base/index.ts";
import {
  AsyncReply,
  allCommands,
  type BlockingRequest,
  type CommandSpec,
  NIL_ARRAY,
  type NodeHandlers,
  type Reply,
  validateCommand,
} from "../../execution/commands/index.ts";
import { decodeKeyOffer, encodeKeyWait, KEY_WAIT, type KeyOffer } from "../../execution/state-machine/index.ts";
import type { NodeApi } from "../../node/index.ts";
import { executeOrCoordinate } from "./execute.ts";
import { type KeyspaceClient, sendToShard } from "./shards.ts";

/** The minimum interval between requests to be notified, if the leader answers immediately without a ready key. */
const RETRY_MS = 50;

/**
 * One blocked client. The command is first sent like any other, and the shard executes it without blocking. If it finds
 * nothing, the shard's leader is asked to notify this node when a key is ready (`replica/key-waits`), and then the
 * command is sent again. No log entry ever blocks, so across leader changes an element is removed only by a command
 * whose reply goes to its client.
 */
class BlockedClient {
  readonly later: AsyncReply = new AsyncReply(
    () => {
      this.#isOver = true;
    },
    (reply = NIL_ARRAY) => {
      if (this.#isInFlight) this.#unblocked = reply;
      else this.#finish(reply);
    },
  );
  readonly #client: KeyspaceClient;
  readonly #all: BlockedClients;
  readonly #spec: CommandSpec;
  #args: readonly Uint8Array[];
  readonly #slot: Slot;
  #blocking: BlockingRequest;
  readonly #sinceMs: number;
  #isOver = false;
  /** A command that may remove an element is in flight, so a timeout must wait for its reply. */
  #isInFlight = false;
  /** The client was unblocked while a command was in flight. This is the reply if that command finds nothing. */
  #unblocked: Reply | undefined;
  /** The time of the next request to be notified. */
  retryAtMs: number = Number.POSITIVE_INFINITY;

  constructor(
    client: KeyspaceClient,
    waits: BlockedClients,
    spec: CommandSpec,
    args: readonly Uint8Array[],
    slot: Slot,
    blocking: BlockingRequest,
  ) {
    this.#client = client;
    this.#all = waits;
    this.#spec = spec;
    this.#args = args;
    this.#slot = slot;
    this.#blocking = blocking;
    this.#sinceMs = waits.nowMs;
  }

  begin(): void {
    const { before } = this.#blocking;
    if (before === undefined) return this.attempt();
    this.#execute(before.spec, before.args, (reply) => {
      if (reply.type === "error") return this.#finish(reply);
      this.#args = before.then(reply);
      this.#blocking = this.#spec.blocks?.(this.#args) as BlockingRequest;
      this.attempt();
    });
  }

  /** Sends the command. After a notification, `told` restricts it to this client's share of one key. */
  attempt(ready?: KeyOffer): void {
    const args = ready === undefined ? this.#args : this.#blocking.from(ready.at, ready.countMax);
    this.#execute(this.#spec, args, (reply) => {
      if (reply.type !== "nil" && reply.type !== "nilArray") {
        if (ready !== undefined && reply.type === "error") this.#passOn(ready);
        this.#finish(reply);
      } else if (this.#unblocked !== undefined) this.#finish(this.#unblocked);
      else this.#awaitKey();
    });
  }

  #execute(spec: CommandSpec, args: readonly Uint8Array[], done: (reply: Reply) => void): void {
    this.#isInFlight = true;
    const { redirect, stale, database = 0 } = this.#client;
    const complete = (reply: Reply): void => {
      this.#isInFlight = false;
      if (!this.#isOver) done(reply);
    };
    const slot = inDatabase(database, this.#slot);
    executeOrCoordinate(this.#all.node, { spec, args, slot, redirect, stale, complete });
  }

  /** Passes on a notification that this client will not use, so that the next blocked client is woken immediately. */
  #passOn({ at }: KeyOffer): void {
    const { keys, keyConditions } = this.#blocking;
    const only = {
      keys: keys.slice(at, at + 1),
      ...(keyConditions && { keyConditions: keyConditions.slice(at, at + 1) }),
    };
    this.#askLeader({ ...this.#blocking, ...only }, 0, 0, () => undefined);
  }

  #awaitKey(): void {
    if (this.#hasTimedOut) return this.#finish(NIL_ARRAY);
    const { timeoutMs } = this.#blocking;
    const askedMs = this.#all.nowMs;
    const waitedMs = askedMs - this.#sinceMs;
    this.#askLeader(this.#blocking, waitedMs, timeoutMs === 0 ? undefined : timeoutMs - waitedMs, (reply) => {
      const ready = decodeKeyOffer(reply);
      // The client may have disconnected meanwhile.
      if (this.#isOver) return ready && this.#passOn(ready);
      if (ready !== undefined) return this.attempt(ready);
      // Back off, because an error or a leader that steps down replies immediately.
      if (this.#all.nowMs - askedMs < RETRY_MS) this.retryAtMs = askedMs + RETRY_MS;
      else this.#awaitKey();
    });
  }

  #askLeader(
    blocking: BlockingRequest,
    waitedMs: number,
    leftMs: number | undefined,
    complete: (reply: Reply) => void,
  ): void {
    const args = encodeKeyWait(blocking, waitedMs, leftMs);
    sendToShard({ ...this.#client, stale: false }, this.#all.node, KEY_WAIT, this.#slot, args, complete);
  }

  get #hasTimedOut(): boolean {
    const { timeoutMs } = this.#blocking;
    return timeoutMs > 0 && this.#all.nowMs - this.#sinceMs >= timeoutMs;
  }

  /** The time of the next timeout or retry. */
  get nextMs(): number {
    const { timeoutMs } = this.#blocking;
    return Math.min(this.retryAtMs, timeoutMs > 0 ? this.#sinceMs + timeoutMs : Number.POSITIVE_INFINITY);
  }

  /** Returns false if the client is no longer blocked. */
  tick(nowMs: number): boolean {
    if (this.#isOver) return false;
    if (!this.#isInFlight && this.#hasTimedOut) this.#finish(NIL_ARRAY);
    else if (nowMs >= this.retryAtMs) {
      this.retryAtMs = Number.POSITIVE_INFINITY;
      this.#awaitKey();
    }
    return !this.#isOver;
  }

  #finish(reply: Reply): void {
    this.#isOver = true;
    this.later.complete(reply);
  }
}

class BlockedClients {
  readonly node: NodeApi;
  readonly #open: Set<BlockedClient> = new Set();

  constructor(node: NodeApi) {
    this.node = node;
    node.onTick((nowMs) => {
      let nextMs = Number.POSITIVE_INFINITY;
      for (const wait of this.#open) {
        if (wait.tick(nowMs)) nextMs = Math.min(nextMs, wait.nextMs);
        else this.#open.delete(wait);
      }
      return nextMs;
    });
  }

  get nowMs(): number {
    return this.node.nowMs;
  }

  begin(spec: CommandSpec, args: readonly Uint8Array[], client: KeyspaceClient): Reply | AsyncReply {
    const slot = validateCommand(spec, args, client.redirect ? undefined : (at) => this.node.shardOf(at));
    if (typeof slot !== "number") return slot;
    // Copy the arguments, which are views of the connection's input buffer.
    const kept = args.map((arg) => arg.slice());
    const blocking = spec.blocks?.(kept);
    assert(blocking !== undefined, "the command is a blocking command");
    const wait = new BlockedClient(client, this, spec, kept, slot, blocking);
    this.#open.add(wait);
    wait.begin();
    return wait.later;
  }
}

/** Returns the handlers of all blocking commands. */
export function blockingHandlers(node: NodeApi): NodeHandlers<KeyspaceClient> {
  const waits = new BlockedClients(node);
  const those = allCommands.filter(({ blocks }) => blocks !== undefined);
  return Object.fromEntries(
    those.map((spec) => [
      spec.name,
      (args: readonly Uint8Array[], client: KeyspaceClient) => waits.begin(spec, args, client),
    ]),
  );
}
