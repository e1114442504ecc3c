import {
  assert,
  bytesEqual,
  latin1Bytes,
  type Slot,
  u16At,
  u32At,
  withDatabaseNumber,
  withMultiSlotFlag,
} from "../../base/index.ts";
import {
  AsyncReply,
  type AwaitedCommand,
  allCommands,
  awaitReply,
  type BlockingRequest,
  type CommandSpec,
  commandByName,
  dependsOnTime,
  isConflict,
  isWrite,
  keysOf,
  NIL_ARRAY,
  type NodeHandlers,
  needsCoordinator,
  type Reply,
  servesAllWaiters,
  slotOfKey,
} from "../../execution/commands/index.ts";
import { NO_POLL_ID } from "../../execution/state-machine/index.ts";
import type { NodeApi } from "../../node/index.ts";
import { recordCoordinatedWrite } from "./coordination.ts";
import { PopProbe } from "./pop-probe.ts";
import { checkReadOnly } from "./read-only.ts";
import { type Offer, type Poller, ShardPolls } from "./shard-polls.ts";
import type { KeyspaceClient } from "./shards.ts";

/** Poll ids have 48 bits. */
const POLL_ID_MAX: number = 2 ** 48 - 1;
const LLEN = commandByName(latin1Bytes("llen")) as CommandSpec;

type Awaiting = Pick<AwaitedCommand, "waitedMs" | "isResumed">;

/**
 * One client in a blocking command, such as BLPOP. Blocking is implemented by long polling:
 * 1. The command is sent like any other, and runs without blocking. If it finds an element, it is done. A pop
 *    is a write, so a read first checks whether it can be left out (`PopProbe`).
 * 2. Otherwise this node polls the leader of each shard that has some of the keys (`ShardPolls`). A leader answers with
 *    an offer when one of its keys has elements (`replica/blocked-clients.ts`).
 * 3. The command is then sent again, as in step 1.
 *
 * Waiting therefore changes no replicated state. An element is removed only by an ordinary command whose reply goes to
 * the client, so a change of leader cannot lose an element.
 *
 * For SHERD.AWAIT, the client sends the command itself in steps 1 and 3, with a sequence number. It can then get the
 * reply from another node, if this one fails.
 */
class BlockedClient implements Poller {
  readonly asyncReply: AsyncReply = new AsyncReply(
    () => this.#end(),
    (reply = NIL_ARRAY) => {
      if (!this.#isInFlight) this.#finish(reply);
      else if (this.#unblocked?.type !== "error") this.#unblocked = reply;
    },
  );
  readonly client: KeyspaceClient;
  readonly sinceMs: number;
  readonly #all: BlockedClients;
  readonly #spec: CommandSpec;
  #args: readonly Uint8Array[];
  #blocking: BlockingRequest;
  /** Undefined until the command has found nothing. */
  #polls: ShardPolls | undefined;
  /** The value of `NodeApi.ownerChanges` when the polls were divided among the shards. */
  #ownerChanges: number;
  #isOver = false;
  /** A first reply has shown that no key had the wrong type when the client blocked. */
  #hasCheckedTypes = false;
  /** A probe or an attempt has had its reply. The read that resolves `$` checks the types, but looks for no entries. */
  #hasLookedForElements = false;
  /** A probe or a command that may find an element is in flight, so a timeout must wait for its reply. */
  #isInFlight = false;
  /** The client was unblocked while a command was in flight. This is the reply if that command finds nothing. */
  #unblocked: Reply | undefined;
  /** Defined for SHERD.AWAIT. */
  readonly #awaited: Awaiting | undefined;

  constructor(
    client: KeyspaceClient,
    all: BlockedClients,
    spec: CommandSpec,
    args: readonly Uint8Array[],
    awaited: Awaiting | undefined,
  ) {
    const blocking = spec.blocks?.(args);
    assert(blocking !== undefined, "the command is a blocking command");
    this.client = client;
    this.#all = all;
    this.#spec = spec;
    this.#args = args;
    this.#blocking = blocking;
    this.#awaited = awaited && { waitedMs: awaited.waitedMs, isResumed: awaited.isResumed };
    this.sinceMs = all.node.nowMs - (awaited?.waitedMs ?? 0);
    this.#ownerChanges = all.node.ownerChanges;
  }

  begin(): void {
    const { before } = this.#blocking;
    if (this.#awaited?.isResumed === true && before === undefined) {
      this.#hasCheckedTypes = true;
      return this.#wait();
    }
    // XREAD is a read anyway, and XREADGROUP updates its consumer even if it finds nothing.
    if (this.#spec.family !== "stream" && this.#all.shouldProbe(this.client)) return this.#probe();
    if (before === undefined) return this.#attempt(this.#args);
    this.#execute(before.spec, before.args, undefined, (reply) => {
      if (this.#isOver) return;
      if (reply.type === "error") return this.#finish(reply);
      this.#args = before.then(reply);
      if (this.#awaited !== undefined) return this.#handBack("command", this.#args);
      // With an invalid ID the command does not block, and its attempt fails.
      const blocking = this.#spec.blocks?.(this.#args);
      this.#blocking = blocking ?? this.#blocking;
      this.#hasCheckedTypes = blocking !== undefined;
      this.#attempt(this.#args);
    });
  }

  #probe(): void {
    this.#isInFlight = true;
    new PopProbe(this.#all.node, this.client, (result) => {
      this.#isInFlight = false;
      if (this.#isOver) return;
      if (result === "needsPop") return this.#attempt(this.#args);
      if (result !== "empty") return this.#finish(result);
      this.#hasCheckedTypes = true;
      this.#wait();
    }).start(this.#blocking.keys);
  }

  get wantsOffer(): boolean {
    return !this.#isOver && !this.#isInFlight;
  }

  /**
   * Runs the command on the offered key, for at most the offered number of elements. The whole command runs instead if
   * another stream could belong in the same reply (XREAD), or a key of another shard could take precedence (BLPOP).
   * That shard's offer may still be on its way.
   */
  take(offer: Offer): void {
    const readsStreams = this.#blocking.keyConditions !== undefined;
    const isOfferEnough = readsStreams ? offer.isOnlyReadyStream : offer.hasPriority;
    this.#attempt(isOfferEnough ? this.#blocking.from(offer.at, offer.countMax) : this.#args, offer);
  }

  /** Ends SHERD.AWAIT with the arguments that its client must send next. */
  #handBack(kind: "attempt" | "command", args: readonly Uint8Array[], offer?: Offer): void {
    // A client that was unblocked with an error during its first read must not go on.
    if (this.#unblocked?.type === "error") return this.#finish(this.#unblocked);
    const { client } = this;
    if (offer !== undefined && isWrite(this.#spec)) {
      const isTimed = this.#blocking.keyConditions?.some(dependsOnTime) === true;
      client.onAttemptEnd = (isWithdrawn) => {
        client.onAttemptEnd = undefined;
        if (!isWithdrawn || isTimed) offer.release();
      };
    }
    this.#end();
    this.asyncReply.complete(awaitReply(kind, args));
  }

  #attempt(args: readonly Uint8Array[], offer?: Offer): void {
    if (this.#awaited !== undefined) return this.#handBack("attempt", args, offer);
    this.#execute(this.#spec, args, offer, (reply, isCoordinated) => {
      const isReplaced = this.#meansReplacedKey(reply);
      this.#hasCheckedTypes = true;
      this.#hasLookedForElements = true;
      // The replaced key may be another one than the offered key.
      if (isReplaced && offer !== undefined && !this.#isOver && args === this.#args && this.#blocking.keys.length > 1)
        return this.#attempt(this.#blocking.from(offer.at, offer.countMax), offer);
      // The leader withdraws an offer when it sees the command in its log. It does not see a command that has failed,
      // or one that the coordinator has run, so such an offer must be released explicitly. The same goes for idle
      // entries, whose number need not fall when some are claimed.
      if (isCoordinated || reply.type === "error" || this.#blocking.keyConditions?.some(dependsOnTime) === true)
        offer?.release();
      if (this.#isOver) return;
      if (isWrite(this.#spec)) this.#recordWrite(args, isCoordinated);
      if (isReplaced) this.#checkDestination();
      else if (reply.type === "nil" || reply.type === "nilArray") this.#wait();
      else this.#finish(reply);
    });
  }

  /** As in Redis, a client stays blocked if its key gets a value of another type. The exception is XREADGROUP. */
  #meansReplacedKey(reply: Reply): boolean {
    if (!this.#hasCheckedTypes || reply.type !== "error" || reply.kind !== "WRONGTYPE") return false;
    return this.#blocking.keyConditions?.every(servesAllWaiters) ?? true;
  }

  /** WRONGTYPE does not name its key. BLMOVE must fail if it is the destination, and otherwise stays blocked. */
  #checkDestination(): void {
    const { keys } = this.#blocking;
    const destination = keysOf(this.#spec, this.#args)[keys.length];
    if (destination === undefined || keys.some((key) => bytesEqual(key, destination))) return this.#wait();
    this.#execute(LLEN, [destination], undefined, (reply) => {
      if (this.#isOver) return;
      if (reply.type === "error") this.#finish(reply);
      else this.#wait();
    });
  }

  /** Continues after a probe or an attempt that has found nothing. */
  #wait(): void {
    this.#hasLookedForElements = true;
    if (this.#unblocked !== undefined) return this.#finish(this.#unblocked);
    if (this.#hasTimedOut) return this.#finish(NIL_ARRAY);
    if (this.#ownerChanges !== this.#all.node.ownerChanges) this.#dropPolls();
    this.#polls ??= new ShardPolls(this.#all.node, () => this.#all.nextPollId(), this, this.#blocking);
    this.#polls.renew();
  }

  #dropPolls(): void {
    this.#polls?.cancel();
    this.#polls = undefined;
    this.#ownerChanges = this.#all.node.ownerChanges;
  }

  #recordWrite(args: readonly Uint8Array[], isCoordinated: boolean): void {
    const { node } = this.#all;
    const shards = keysOf(this.#spec, args).flatMap((key) => node.shardOf(slotOfKey(key)) ?? []);
    if (isCoordinated) recordCoordinatedWrite(this.client, node, shards);
    else for (const group of shards) this.client.recordWrite?.(group);
  }

  /**
   * Every command of the blocked client is sent here. None is sent, and `done` is not called, once the client has
   * disconnected or has been unblocked, which also happens when its user loses a permission. Only an error stops
   * the first attempt, because nil would deny an element that was there all along, for example after a half-close.
   */
  #execute(
    spec: CommandSpec,
    args: readonly Uint8Array[],
    offer: Offer | undefined,
    done: (reply: Reply, isCoordinated: boolean) => void,
  ): void {
    const { node } = this.#all;
    const { redirect, allowStale, database = 0 } = this.client;
    const { slot, spansShards } = locate(keysOf(spec, args), node);
    let isCoordinated = spansShards;
    const send = (): void => {
      if (this.#isOver) return offer?.release();
      this.#unblocked = this.#readOnlyError ?? this.#unblocked;
      if (this.#unblocked !== undefined && (this.#hasLookedForElements || this.#unblocked.type === "error")) {
        offer?.release();
        return this.#finish(this.#unblocked);
      }
      this.#isInFlight = true;
      if (isCoordinated) node.coordinate(request);
      else node.execute(request);
    };
    let retries = 0;
    const resend = (staysOnShard: boolean): void => {
      this.#isInFlight = false;
      retries += 1;
      isCoordinated = !staysOnShard;
      send();
    };
    const complete = (reply: Reply): void => {
      if (isConflict(reply)) return node.lockConflicts.resolve(request.slot, retries, resend);
      if (needsCoordinator(reply)) return resend(false);
      this.#isInFlight = false;
      done(reply, isCoordinated);
    };
    const request = { spec, args, slot: withDatabaseNumber(database, slot), redirect, allowStale, complete };
    send();
  }

  /** The cluster may become read-only while the client is blocked. */
  get #readOnlyError(): Reply | undefined {
    return checkReadOnly(this.client, this.#all.node, this.#spec, this.#args);
  }

  get #hasTimedOut(): boolean {
    const { timeoutMs } = this.#blocking;
    return timeoutMs > 0 && this.#all.node.nowMs - this.sinceMs >= timeoutMs;
  }

  /** The time of the next timeout or poll. */
  get nextMs(): number {
    const { timeoutMs } = this.#blocking;
    const pollMs = this.#polls?.nextMs ?? Number.POSITIVE_INFINITY;
    return timeoutMs > 0 ? Math.min(pollMs, this.sinceMs + timeoutMs) : pollMs;
  }

  /** Returns false if the client is no longer blocked. */
  tick(nowMs: number): boolean {
    const refusal = this.#readOnlyError;
    if (refusal !== undefined && this.wantsOffer) this.#finish(refusal);
    if (nowMs < this.nextMs) return !this.#isOver;
    if (this.wantsOffer && this.#hasTimedOut) this.#finish(NIL_ARRAY);
    else this.#polls?.renew();
    return !this.#isOver;
  }

  #finish(reply: Reply): void {
    this.#end();
    if (this.#spec.family !== "stream") this.#all.recordPop(this.client, reply);
    this.asyncReply.complete(reply);
  }

  #end(): void {
    if (this.#isOver) return;
    this.#isOver = true;
    // The leaders end the polls at the client's timeout by themselves.
    if (!this.#hasTimedOut) this.#polls?.cancel();
  }
}

/** Returns the slot of a request with these keys, and whether only the coordinator can run it. */
function locate(keys: readonly Uint8Array[], node: NodeApi): { readonly slot: Slot; readonly spansShards: boolean } {
  const slots = keys.map(slotOfKey);
  const first = slots[0] as Slot;
  return {
    slot: slots.every((slot) => slot === first) ? first : withMultiSlotFlag(first),
    spansShards: slots.some((slot) => node.shardOf(slot) !== node.shardOf(first)),
  };
}

/** The clients of this node that are in a blocking command. */
export class BlockedClients {
  readonly node: NodeApi;
  readonly #clients: Set<BlockedClient> = new Set();
  /** The clients whose last blocking pop has found an element. */
  readonly #busy: WeakSet<KeyspaceClient> = new WeakSet();
  readonly #randomBytes: (count: number) => Uint8Array;
  #lastPollId: number = NO_POLL_ID;

  constructor(node: NodeApi, randomBytes: (count: number) => Uint8Array) {
    this.node = node;
    this.#randomBytes = randomBytes;
    node.onTick(() => {
      if (this.#clients.size === 0) return Number.POSITIVE_INFINITY;
      const { nowMs } = node;
      let nextMs = Number.POSITIVE_INFINITY;
      for (const blocked of this.#clients) {
        if (blocked.tick(nowMs)) nextMs = Math.min(nextMs, blocked.nextMs);
        else this.#clients.delete(blocked);
      }
      return nextMs;
    });
  }

  /**
   * Returns the id by which a poll can be cancelled. Ids count up from a random start, so two nodes rarely use the same
   * one. If they do, a poll is merely repeated.
   */
  nextPollId(): number {
    if (this.#lastPollId === NO_POLL_ID) {
      const bytes = this.#randomBytes(6);
      this.#lastPollId = u32At(bytes, 0) + u16At(bytes, 4) * 2 ** 32;
    }
    this.#lastPollId = (this.#lastPollId % POLL_ID_MAX) + 1;
    return this.#lastPollId;
  }

  /** A busy worker will probably find another element, so a probe would only delay it. */
  shouldProbe(client: KeyspaceClient): boolean {
    return !this.#busy.has(client);
  }

  recordPop(client: KeyspaceClient, { type }: Reply): void {
    if (type === "array" || type === "bulk") this.#busy.add(client);
    else this.#busy.delete(client);
  }

  /** The dispatcher has validated the command, and has rejected keys that this client may not use together. */
  begin(spec: CommandSpec, args: readonly Uint8Array[], client: KeyspaceClient, awaited?: Awaiting): AsyncReply {
    client.onAttemptEnd?.(false);
    // Copy the arguments, which are views of the connection's input buffer.
    const blocked = new BlockedClient(
      client,
      this,
      spec,
      args.map((arg) => arg.slice()),
      awaited,
    );
    this.#clients.add(blocked);
    blocked.begin();
    return blocked.asyncReply;
  }
}

/** Returns the handlers of all blocking commands. */
export function blockingHandlers(blockedClients: BlockedClients): NodeHandlers<KeyspaceClient> {
  const blockingCommands = allCommands.filter(({ blocks }) => blocks !== undefined);
  return Object.fromEntries(
    blockingCommands.map((spec) => [
      spec.name,
      (args: readonly Uint8Array[], client: KeyspaceClient) => blockedClients.begin(spec, args, client),
    ]),
  );
}
