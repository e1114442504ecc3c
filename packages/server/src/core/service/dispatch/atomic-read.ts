import {
  assert,
  CONNECTION_OUTPUT_BYTES_MAX,
  coverageProbe,
  type GroupId,
  withDatabaseNumber,
  withMultiSlotFlag,
} from "../../base/index.ts";
import {
  areUnchanged,
  type CommandSpec,
  decodeObservation,
  integer,
  NIL,
  needsCoordinator,
  type Observation,
  observing,
  REPLY_MEMORY_FULL,
  type Reply,
  slotOfKey,
} from "../../execution/commands/index.ts";
import type { NodeApi, Request } from "../../node/index.ts";
import { type KeyspaceClient, MUST_WAIT, ReplyReservation } from "../keyspace/index.ts";
import type { AtomicReadOrder, OrderedRead } from "./atomic-read-order.ts";
import {
  groupByShard,
  inKeyOrder,
  type Parts,
  type PartsResult,
  type Replies,
  sendParts,
  sumOf,
} from "./split-command.ts";

/** If the keys change during this many attempts, the coordinator runs the read instead, which locks them. */
const ATTEMPTS_MAX = 2;

/** A valid MGET, EXISTS or TOUCH whose keys are in several shards. `retried` reports each further attempt. */
export type SplitRead = Pick<Request, "spec" | "args" | "complete" | "postpone" | "retried" | "unwanted">;

/**
 * Reads keys of several shards atomically, without locks and without a log entry. If this node leads all the shards,
 * it reads all keys in one event. Otherwise the technique is optimistic validation in two rounds. First, every shard
 * reads its keys. When all have replied, every shard's leader confirms that its keys have not changed. If so, all keys
 * had those values at the moment between the two rounds. The first round therefore needs no quorum.
 *
 * The read cannot see half of a cross-shard transaction. A shard that has not applied the transaction yet still holds
 * its locks, and a read of a locked key waits until the transaction has been applied.
 */
export class AtomicRead implements OrderedRead {
  whenFirst: (() => void) | undefined = undefined;
  readonly #read: SplitRead;
  readonly #database: number;
  readonly #node: NodeApi;
  readonly #order: AtomicReadOrder;
  readonly #ownerChanges: number;
  #parts: Parts = NO_PARTS;
  #reservation: ReplyReservation | undefined;
  #attempts = 0;
  /** The size of the replies in the latest first round, and whether one of them has been discarded. */
  #bytes = 0;
  #hasDiscarded = false;

  constructor(read: SplitRead, database: number, node: NodeApi, order: AtomicReadOrder) {
    this.#read = read;
    this.#database = database;
    this.#node = node;
    this.#order = order;
    this.#ownerChanges = node.ownerChanges;
  }

  start(): void {
    const { spec, args } = this.#read;
    const parts = groupByShard(spec, args, this.#database, this.#node);
    if ("type" in parts) return this.#read.complete(parts);
    this.#parts = parts;
    this.#node.atomicReads.reads += 1;
    if (this.#order.isEmpty && this.#node.readLocally(spec, parts, (replies) => this.#onLocalRead(replies))) return;
    this.#order.add(this);
    this.#beginFirstRound();
  }

  get #hasValues(): boolean {
    return this.#read.spec.name === "mget";
  }

  #onLocalRead(replies: Replies | undefined): void {
    if (replies === undefined) return this.#retry(() => this.#beginFirstRound());
    this.#read.complete(this.#hasValues ? inKeyOrder(this.#parts, replies) : sumOf(replies));
  }

  #beginFirstRound(): void {
    this.#attempts += 1;
    this.#bytes = 0;
    this.#order.memory.begin(this);
    const node = this.#node;
    // A local leader needs no quorum. A local follower is not asked, because it often lags, which would cost an attempt.
    const isLocal = (group: GroupId): boolean => this.#attempts === 1 && node.leaderOf(group)?.node === node.id;
    this.#observe(this.#hasValues ? observing.values : observing.exists, isLocal, (first) => {
      if (!this.#order.isFirst(this)) this.#reservation?.releasePermit();
      this.#order.whenFirst(this, () => this.#beginSecondRound(first));
    });
  }

  /**
   * Repeats the first round when there is memory for it. The read has not taken effect, so it keeps its place among the
   * connection's reads. Only the first of them joins the node's queue, which is therefore fair to other connections.
   */
  #waitForMemory(reservation: ReplyReservation): void {
    this.#attempts -= 1;
    const { client, recheck } = this.#order;
    const fail = (error: Reply): void => {
      this.#release();
      this.#complete(this.#read.unwanted === true ? NIL : error);
    };
    this.#order.whenFirst(this, () =>
      reservation.wait({
        isUnwanted: () => this.#read.unwanted === true || client.isClientGone === true,
        mayBeUnwanted: () => client.isHalfClosed,
        start: () => {
          const denied = recheck(this.#read);
          if (denied === undefined) this.#beginFirstRound();
          else fail(denied);
        },
        giveUp: () => fail(REPLY_MEMORY_FULL),
      }),
    );
  }

  #beginSecondRound(first: Observations): void {
    this.#order.remove(this);
    this.#observe(
      observing.confirm,
      () => false,
      (second) => {
        this.#release();
        if ([...first].every(([group, seen]) => areUnchanged(seen, second.get(group) as Observation)))
          return this.#complete(this.#hasValues ? joinValues(this.#parts, first) : joinCounts(first));
        this.#node.atomicReads.conflicts += 1;
        coverageProbe("atomic read: a key has changed");
        this.#retry(() => (this.#attempts < ATTEMPTS_MAX ? this.#beginFirstRound() : this.#coordinate()));
      },
    );
  }

  #observe(
    spec: CommandSpec,
    allowStale: (group: GroupId) => boolean,
    then: (observations: Observations) => void,
  ): void {
    const node = this.#node;
    this.#reservation ??= new ReplyReservation(node.admission.replies);
    const reservation = this.#reservation;
    const clientOf = (group: GroupId): KeyspaceClient => ({
      redirect: false,
      allowStale: allowStale(group),
      database: this.#database,
    });
    const done = (result: PartsResult): void => {
      if (this.#hasDiscarded) return this.#postpone();
      if (result === MUST_WAIT) return this.#waitForMemory(reservation);
      // The two rounds are compared by positions in a shard's log. If slots have moved, the rounds may have gone to
      // different shards, so the coordinator runs the read.
      if (!("type" in result) && node.ownerChanges === this.#ownerChanges) return then(decodeAll(result));
      this.#release();
      if ("type" in result && !needsCoordinator(result)) this.#complete(result);
      else this.#retry(() => this.#coordinate());
    };
    const mayKeep = spec === observing.values ? (bytes: number): boolean => this.#mayKeep(bytes) : undefined;
    // The second round returns no values, and must not wait, because the read has taken effect.
    sendParts(spec, this.#parts, clientOf, node, spec === observing.confirm ? undefined : reservation, done, mayKeep);
  }

  #mayKeep(bytes: number): boolean {
    // The later reads must leave enough of the node's memory for the oldest one, which would wait otherwise.
    const bytesMax = Math.min(CONNECTION_OUTPUT_BYTES_MAX, this.#node.admission.replies.limits.memoryBytesMax / 2);
    this.#bytes += bytes;
    this.#hasDiscarded ||= !this.#order.memory.grow(this, bytes, bytesMax);
    return !this.#hasDiscarded;
  }

  #postpone(): void {
    assert(this.#read.postpone !== undefined, "a read that is in flight with others can be repeated");
    this.#release();
    this.#read.postpone(this.#bytes);
    this.#order.remove(this);
  }

  #release(): void {
    this.#reservation?.release();
    this.#order.memory.release(this);
  }

  #retry(attempt: () => void): void {
    // The reply would be discarded. Another attempt could also get ahead of the earlier read that has caused that.
    if (this.#read.unwanted === true) return this.#complete(NIL);
    this.#order.restore(this);
    this.#read.retried?.();
    attempt();
  }

  #coordinate(): void {
    coverageProbe("atomic read: goes to the coordinator");
    const { spec, args } = this.#read;
    const slot = withDatabaseNumber(this.#database, withMultiSlotFlag(slotOfKey(args[0] as Uint8Array)));
    const complete = (reply: Reply): void => this.#complete(reply);
    const request = { spec, args, slot, redirect: false, allowStale: false, complete };
    this.#order.whenFirst(this, () => this.#node.coordinate(request));
  }

  #complete(reply: Reply): void {
    this.#read.complete(reply);
    this.#order.remove(this);
  }
}

type Observations = ReadonlyMap<GroupId, Observation>;

const NO_PARTS: Parts = new Map();

function decodeAll(replies: Replies): Observations {
  const observations = new Map<GroupId, Observation>();
  for (const [group, reply] of replies) {
    const observation = decodeObservation(reply);
    assert(observation !== undefined, "a shard replies with an observation or an error");
    observations.set(group, observation);
  }
  return observations;
}

const joinValues = (parts: Parts, observations: Observations): Reply =>
  inKeyOrder(parts, new Map([...observations].map(([group, { values = NIL }]) => [group, values])));

const joinCounts = (observations: Observations): Reply =>
  integer([...observations.values()].reduce((sum, { existing }) => sum + existing, 0));
