import { coverageProbe, type GroupId } from "../../base/index.ts";
import type { ScheduledWork } from "./fair-queue.ts";

/**
 * A budget ends after this many ticks of use without a renewal, which is 2 s. A leader that has failed, or that runs a
 * release without budgets, therefore slows nobody for long. An unused budget stays, so that it limits the next burst.
 */
export const BUDGET_TICKS = 40;
/**
 * A client may have this many times as many writes in flight as the budget has left (dynamic thresholds; Choudhury and
 * Hahne 1998). One pipeline can use four fifths of the budget, and pipelines together leave room for a newcomer.
 */
const CLIENT_SHARE_FACTOR = 4;

type Waiter = Pick<ScheduledWork, "runTimeSlice">;

/** Limits the writes that this node's clients have in flight to one shard. */
export class WriteBudget {
  #writesMax: number = Number.POSITIVE_INFINITY;
  #ticksLeft = 0;
  #inFlight = 0;
  #isUsed = false;
  /** The clients that wait, in the order of their turns. */
  readonly #waiting: Set<Waiter> = new Set();
  /** The client whose turn it is, and the writes that it may still start in that turn. */
  #current: Waiter | undefined;
  #turnWritesLeft = 0;
  readonly #onResumable: (budget: WriteBudget) => void;

  /** `onResumable` asks for a call of `resume`. */
  constructor(onResumable: (budget: WriteBudget) => void) {
    this.#onResumable = onResumable;
  }

  /**
   * Whether the client, which has `clientInFlight` commands in flight, may start a write now. If so, it must call `begin`
   * before anything else runs. Otherwise its `runTimeSlice` is called when it should ask again.
   */
  admits(client: Waiter, clientInFlight: number): boolean {
    const isInTurn = client === this.#current ? this.#turnWritesLeft > 0 : this.#waiting.size === 0;
    if (isInTurn && clientInFlight < CLIENT_SHARE_FACTOR * this.#room) return true;
    coverageProbe("admission: write waits for its shard's budget");
    this.#waiting.add(client);
    // A client in its turn is refused only at its own limit, and that changes only when a write ends.
    if (client !== this.#current && this.#room > 0) this.#onResumable(this);
    return false;
  }

  /** Counts a write, which need not have been admitted. Call `end` when the shard is done with it. */
  begin(): void {
    this.#inFlight += 1;
    this.#turnWritesLeft -= 1;
    this.#isUsed = true;
  }

  end(): void {
    this.#inFlight -= 1;
    if (this.#waiting.size > 0) this.#onResumable(this);
  }

  get #room(): number {
    return this.#writesMax - this.#inFlight;
  }

  get hasWaiters(): boolean {
    return this.#waiting.size > 0;
  }

  limit(writesMax: number): void {
    this.#writesMax = writesMax;
    this.#ticksLeft = BUDGET_TICKS;
    if (this.#waiting.size > 0) this.#onResumable(this);
  }

  /** Gives the waiting clients equal shares of the room, oldest first. A client that has had its turn queues again. */
  resume(): void {
    const [first] = this.#waiting;
    for (let clientsLeft = this.#waiting.size; clientsLeft > 0 && this.#room > 0; clientsLeft -= 1) {
      const [client] = this.#waiting as Iterable<Waiter> as [Waiter];
      this.#waiting.delete(client);
      this.#current = client;
      this.#turnWritesLeft = Math.ceil(this.#room / clientsLeft);
      client.runTimeSlice(Number.POSITIVE_INFINITY);
    }
    // The first client has found the most room, so it comes last in the next round.
    if (this.#current !== undefined && this.#waiting.delete(first as Waiter)) this.#waiting.add(first as Waiter);
    this.#current = undefined;
  }

  tick(): void {
    if (this.#ticksLeft > 0 && (this.#isUsed || this.#inFlight > 0)) {
      this.#ticksLeft -= 1;
      if (this.#ticksLeft === 0) this.#writesMax = Number.POSITIVE_INFINITY;
    }
    this.#isUsed = false;
    // The budget may have ended, and so may a client's commands to other shards, which count against its limit.
    if (this.#waiting.size > 0) this.#onResumable(this);
  }
}

/**
 * The budgets that the shards' leaders have given this node. A write in the log delays all later reads and writes of its
 * shard, so a backlog has to wait before the log. It waits here, on its client's node, where it keeps its order and no
 * timeout runs. A shard without a budget has no limit.
 */
export class WriteBudgets {
  readonly #env: { requestIteration(): void };
  /** Group ids are not reused, but a cluster has at most a few thousand in its life. */
  readonly #budgets: Map<GroupId, WriteBudget> = new Map();
  #resumable: Set<WriteBudget> = new Set();

  constructor(env: { requestIteration(): void }) {
    this.#env = env;
  }

  of(group: GroupId): WriteBudget {
    let budget = this.#budgets.get(group);
    if (budget === undefined) {
      budget = new WriteBudget(this.#onResumable);
      this.#budgets.set(group, budget);
    }
    return budget;
  }

  readonly #onResumable = (budget: WriteBudget): void => {
    if (this.#resumable.size === 0) this.#env.requestIteration();
    this.#resumable.add(budget);
  };

  get hasWork(): boolean {
    return this.#resumable.size > 0;
  }

  /** Call this in each event-loop iteration with `hasWork`, after entries have been applied. */
  runIteration(): void {
    const budgets = this.#resumable;
    this.#resumable = new Set();
    for (const budget of budgets) budget.resume();
  }

  tick(): void {
    for (const budget of this.#budgets.values()) budget.tick();
  }

  get hasWaiters(): boolean {
    for (const budget of this.#budgets.values()) if (budget.hasWaiters) return true;
    return false;
  }
}
