import { coverageProbe } from "../../base/index.ts";
import { LONG_WORK_MS, NEW_CLIENT_PRIORITY, REMEMBERED_CLIENTS_MIN } from "./limits.ts";

/** A unit of work that waits for a time slice. */
export interface ScheduledWork {
  /** Identifies the client. Its writes start in order, and so does its other work. */
  readonly client: unknown;
  /**
   * Called when the work gets its time slice, to run, start or abandon it. Returns false if the work would cost more
   * than `workMax` bytes: it then had no effect and keeps its position in the queue.
   */
  runTimeSlice(workMax: number): boolean;
}

export interface QueuedWork {
  readonly work: ScheduledWork;
  /** False for cheap work that waits only because it follows expensive work of the same client. */
  readonly isExpensive: boolean;
  /** The estimated cost of a write, or 0 for other work. */
  readonly bytes: number;
  /** Long work does not start during a cooldown. */
  isLong: boolean;
}

export interface Client {
  /** Queued work, oldest first. Empty if the client is kept only to remember its virtual time. */
  waiting: QueuedWork[];
  /** The client's virtual time, which advances by the time that its work has taken. */
  virtualMs: number;
  /** The time spent on work that is not finished yet. It is added to `virtualMs` when the work finishes. */
  unchargedMs: number;
}

/**
 * A fair queue of clients with waiting work. The client that has received the least service runs next (start-time fair
 * queueing, Goyal, Vin and Cheng 1996). No client waits for another client's entire backlog, and a client with large
 * requests gets the same share of time as the others, in fewer time slices.
 */
export class FairQueue {
  /** All known clients. An idle client is remembered for as long as its virtual time is ahead of `#virtualNowMs`. */
  readonly #clients: Map<unknown, Client> = new Map();
  /** The number of clients that the last search for idle ones has kept. The next search waits until it has doubled. */
  #keptClients = 0;
  /** The clients with waiting work, in the order in which they will run. */
  #queue: Client[] = [];
  /** The virtual time at which new clients start. */
  #virtualNowMs = 0;
  /** The client whose time slice is running. It is not in the queue meanwhile. */
  #current: Client | undefined;
  /** The clients that have waiting work other than writes. */
  readonly #withOtherWork: Set<Client> = new Set();

  get isEmpty(): boolean {
    return this.#queue.length === 0;
  }

  get current(): Client | undefined {
    return this.#current;
  }

  hasQueuedWork(client: unknown): boolean {
    return this.#queue.length > 0 && (this.#clients.get(client)?.waiting.length ?? 0) > 0;
  }

  add(queued: QueuedWork): void {
    const key = queued.work.client;
    let client = this.#clients.get(key);
    if (client === undefined) {
      client = { waiting: [], virtualMs: 0, unchargedMs: 0 };
      this.#clients.set(key, client);
    }
    client.waiting.push(queued);
    if (queued.bytes === 0) this.#withOtherWork.add(client);
    if (client === this.#current || client.waiting.length > 1) return;
    client.virtualMs = Math.max(client.virtualMs, this.#virtualNowMs);
    this.#enqueue(client);
  }

  remove(matches: (work: ScheduledWork) => boolean): void {
    for (const client of this.#clients.values()) client.waiting = client.waiting.filter(({ work }) => !matches(work));
    this.#queue = this.#queue.filter(({ waiting }) => waiting.length > 0);
    for (const client of this.#withOtherWork) this.#checkOtherWork(client);
  }

  #checkOtherWork(client: Client): void {
    if (client.waiting.some(({ bytes }) => bytes === 0)) this.#withOtherWork.add(client);
    else this.#withOtherWork.delete(client);
  }

  /** Whether any waiting work matches. */
  some(matches: (work: ScheduledWork) => boolean): boolean {
    return this.#queue.some(({ waiting }) => waiting.some(({ work }) => matches(work)));
  }

  /**
   * Returns the position of the first client with work that may start, or -1. That work is then the client's next.
   *
   * Other work passes a client's writes while they cannot start. They may be waiting for a write in flight, and that
   * write may be waiting for this work: an escalated write is sent again only after its connection's reads.
   *
   * Once `areWritesBlocked` returns true, only other work is examined. Thousands of clients may be waiting to write.
   */
  find(mayBegin: (queued: QueuedWork) => boolean, areWritesBlocked: () => boolean): number {
    const queue = this.#queue;
    let position = 0;
    for (; position < queue.length && !areWritesBlocked(); position += 1)
      if (hasWorkToBegin(queue[position] as Client, mayBegin)) return position;
    for (let left = this.#withOtherWork.size; position < queue.length && left > 0; position += 1) {
      const client = queue[position] as Client;
      if (!this.#withOtherWork.has(client)) continue;
      if (hasWorkToBegin(client, mayBegin)) return position;
      left -= 1;
    }
    return -1;
  }

  /** Starts the time slice of the client at this position. */
  beginSlice(position: number): Client {
    const [client] = this.#queue.splice(position, 1) as [Client];
    // Only the first client in the queue advances the virtual time. If one that overtakes others did, new clients would
    // start behind the whole backlog of those others.
    if (position === 0) this.#virtualNowMs = Math.max(this.#virtualNowMs, client.virtualMs);
    this.#current = client;
    return client;
  }

  /** Charges service time to the running client. */
  charge(tookMs: number): void {
    if (this.#current === undefined) return;
    this.#current.virtualMs += tookMs;
    this.#virtualNowMs += tookMs / (NEW_CLIENT_PRIORITY * (this.#queue.length + 1));
  }

  /**
   * Ends the time slice. If the work `continues` in another slice, it is charged only when it finishes, and it runs
   * before other work with the same virtual time. Otherwise many long jobs would interleave, and each would take as
   * long as all of them together.
   */
  endSlice(tookMs: number, continues: boolean): void {
    const client = this.#current as Client;
    client.unchargedMs += tookMs;
    if (!continues) {
      this.charge(client.unchargedMs);
      client.unchargedMs = 0;
    }
    this.#current = undefined;
    this.#checkOtherWork(client);
    if (client.waiting.length > 0) this.#enqueue(client, continues);
  }

  /** Occasionally drops idle clients whose virtual time is not ahead of that of a new client. */
  forgetIdleClients(): void {
    if (this.#queue.length === 0 && this.#clients.size > 0) this.#clients.clear();
    this.#keptClients = Math.min(this.#keptClients, this.#clients.size);
    if (this.#clients.size < 2 * Math.max(this.#queue.length, this.#keptClients) + REMEMBERED_CLIENTS_MIN) return;
    for (const [key, { waiting, virtualMs }] of this.#clients)
      if (waiting.length === 0 && virtualMs <= this.#virtualNowMs) this.#clients.delete(key);
    this.#keptClients = this.#clients.size;
  }

  /**
   * Inserts the client by virtual time: after equal ones, or before them with `isBefore`. Cheap work gets a head start.
   */
  #enqueue(client: Client, isBefore = false): void {
    const queue = this.#queue;
    const dueMs = dueOf(client);
    let from = 0;
    let to = queue.length;
    while (from < to) {
      const middle = (from + to) >> 1;
      const otherMs = dueOf(queue[middle] as Client);
      if (dueMs < otherMs || (isBefore && dueMs === otherMs)) to = middle;
      else from = middle + 1;
    }
    queue.splice(from, 0, client);
  }
}

function hasWorkToBegin({ waiting }: Client, mayBegin: (queued: QueuedWork) => boolean): boolean {
  if (mayBegin(waiting[0] as QueuedWork)) return true;
  const other = waiting.findIndex(({ bytes }) => bytes === 0);
  if (other <= 0 || !mayBegin(waiting[other] as QueuedWork)) return false;
  coverageProbe("admission: work passes a waiting write");
  waiting.unshift(...waiting.splice(other, 1));
  return true;
}

const dueOf = ({ waiting, virtualMs }: Client): number =>
  virtualMs + (waiting[0]?.isExpensive === true ? LONG_WORK_MS : 0);
