import type { Files, Reply, Request, Transport } from "sherd/platform/leveldb";
import { ColdReads, Database, type DatabaseOptions, levelModule, Service } from "sherd/platform/leveldb";
import type { Random } from "../world/index.ts";
import type { EngineFiles } from "./files.ts";

export interface SimTransportOptions {
  readonly files: EngineFiles;
  /** The process's view of `files`. */
  readonly mounted: Files;
  readonly database: DatabaseOptions;
  readonly pacesWrites?: boolean | undefined;
  readonly hasSlowReads?: boolean | undefined;
  readonly spoil?: ((database: Database) => void) | undefined;
  readonly random: Random;
  /** Returns the free space of the disk. */
  readonly freeBytes: () => number;
  /** Calls `event` after a delay, unless the process has exited. */
  readonly later: (event: () => void) => void;
  readonly onReply: (reply: Reply) => void;
  /** Counts background work, and each request that was served in the middle of other work. */
  readonly count: (what: string) => void;
}

interface InFlight {
  readonly reply: Reply;
  /** The position of the files when the reply was produced. */
  readonly position: number;
}

/**
 * The probabilities of serving requests at a yield point. Each step picks one. A small compaction has about a hundred
 * yield points.
 */
const SERVE_PROBABILITIES = [0.5, 0.1, 0.02] as const;
/** The probability that background work is postponed while no request is waiting to interleave with it. */
const POSTPONE_PROBABILITY = 0.9;
/**
 * The probability that LevelDB is made to write its memtable to an SSTable after a write. By itself it does so at
 * 64 KiB, which is more than short runs write.
 */
const FLUSH_PROBABILITY = 0.1;
/**
 * The probability that a step reclaims space. A real node waits for a pause in writes, which short runs do not have.
 */
const RECLAIM_PROBABILITY = 0.1;
/** The compaction policy changes after this many steps, as it does with the free space of a real disk. */
const POLICY_STEPS = 200;
const ROOMY = { tables: 4, tablesMax: 12, lsmLevel1Bytes: 512 * 1024 };
const SCARCE = { tables: 2, tablesMax: 3, lsmLevel1Bytes: 32 * 1024 };
/** A full compaction starts after this many steps. Before every third one, compression is turned off. */
const FULL_COMPACTION_STEPS = 25;
/** With slow reads, every third period of this many steps has fast ones. */
const READ_LATENCY_STEPS = 300;
/** The probability that a load of blocks takes yet another delay, which lets flushes and compactions overtake it. */
const LOAD_DELAY_PROBABILITY = 0.6;
/** The id of requests that the transport issues itself. */
const OWN_ID = 0;

/**
 * Simulates LevelDB's worker thread. LevelDB works in steps, each at one instant of virtual time. The seed decides
 * whether the requests that have arrived are served before, after or in the middle of a step's background work.
 */
export class SimTransport implements Transport {
  readonly #options: SimTransportOptions;
  readonly #database: Database;
  readonly #service: Service;
  #steps = 0;
  /** A description of what recovery lost from LevelDB's logs. */
  readonly lost: string;
  readonly #arrived: Request[] = [];
  readonly #replies: InFlight[] = [];
  #blockingReply: Extract<Reply, { kind: "readNow" }> | undefined;
  #awake = false;
  #serveProbability = 0;
  #doing = "";

  /**
   * Opens the database.
   *
   * @throws SherdError if the database cannot be opened
   */
  constructor(options: SimTransportOptions) {
    this.#options = options;
    const yieldToRequests = (): void => this.#yieldToRequests();
    const coldReads = options.hasSlowReads === true ? this.#makeColdReads() : undefined;
    const database = new Database(levelModule(), coldReads?.files ?? options.mounted, yieldToRequests, yieldToRequests);
    this.lost = database.open(options.database);
    this.#database = database;
    options.spoil?.(database);
    this.#service = new Service(database, options.database, (reply) => this.#reply(reply), coldReads);
    this.#wake();
  }

  send(request: Request): void {
    if (request.kind === "getNow") return this.#service.take(request);
    // A piece of a write batch has no effect by itself, so its arrival time does not matter.
    if (request.kind === "piece") return this.#service.take(structuredClone(request));
    if (request.kind === "write") {
      this.#arrived.push(structuredClone(request));
      if (this.#options.random.chance(FLUSH_PROBABILITY)) this.#arrived.push({ id: OWN_ID, kind: "writeMemtable" });
    } else this.#arrived.push(request);
    this.#wake();
  }

  /** The read is served at the same instant of virtual time, together with the writes that the service has taken. */
  awaitReply(id: number): Uint8Array | undefined {
    this.#during("a blocking read", () => this.#service.serve());
    this.#wake();
    return this.#blockingReply?.id === id ? this.#blockingReply.bytes : undefined;
  }

  sizeBytes(done: (bytes: number) => void): void {
    this.#options.later(() => done(this.#options.files.bytes));
  }

  end(done: () => void): void {
    this.#options.later(done);
  }

  /** A step takes no virtual time, so its reads are measured with a clock that advances whenever it is read. */
  #makeColdReads(): ColdReads {
    const { mounted, files, later, random, count } = this.#options;
    let clockMs = 0;
    const nowMs = (): number => (clockMs += Math.floor(this.#steps / READ_LATENCY_STEPS) % 3 === 2 ? 0 : 1);
    const load = (_extents: unknown, done: () => void): void => {
      const { position } = files;
      const complete = (): void => {
        if (random.chance(LOAD_DELAY_PROBABILITY)) return later(complete);
        done();
        if (!coldReads.hasParkedRequests) return;
        count(files.position === position ? "a read was parked" : "a parked read was overtaken by a write");
        this.#wake();
      };
      later(complete);
    };
    const coldReads: ColdReads = new ColdReads(mounted, { isAvailable: true, load }, nowMs);
    return coldReads;
  }

  #wake(): void {
    if (this.#awake) return;
    this.#awake = true;
    this.#options.later(() => this.#step());
  }

  #step(): void {
    const { random } = this.#options;
    this.#awake = false;
    this.#steps += 1;
    const compactor = this.#options.pacesWrites === true ? this.#service : this.#database;
    compactor.setCompactionPolicy(Math.floor(this.#steps / POLICY_STEPS) % 2 === 0 ? ROOMY : SCARCE);
    this.#service.setFreeBytes(this.#options.freeBytes());
    const round = this.#steps / FULL_COMPACTION_STEPS;
    this.#database.setCompression(Math.floor(round) % 3 !== 2);
    if (Number.isInteger(round)) this.#service.take({ id: OWN_ID, kind: "fullCompaction", action: "start" });
    this.#serveProbability = random.pick(SERVE_PROBABILITIES);
    if (this.#service.hasWork && !random.chance(this.#arrived.length === 0 ? POSTPONE_PROBABILITY : 0.3)) {
      // Requests that are not served first can interleave with the background work.
      if (random.chance(0.3)) this.#serveAll();
      this.#options.count("background work");
      this.#during("background work", () => this.#service.work());
    } else if (this.#service.isCompacting && !this.#service.hasWork) {
      this.#during("a full compaction", () => this.#service.compact(this.#options.freeBytes()));
    } else if (this.#service.canReclaim && random.chance(RECLAIM_PROBABILITY)) this.#reclaim();
    else if (this.#service.canSweep) this.#during("a sweep", () => this.#service.sweep(this.#options.freeBytes() / 2));
    this.#serveAll();
    if (this.#service.closing) return this.#service.close();
    if (this.#service.hasWork) this.#wake();
  }

  /** Reclaims space until a table has been rewritten, so that waiting requests can interleave with a rewrite. */
  #reclaim(): void {
    this.#during("reclamation", () => {
      while (this.#service.canReclaim) {
        if (this.#service.reclaim(this.#options.freeBytes() / 2) !== "rewritten") continue;
        return this.#options.count("a table was rewritten without its garbage");
      }
    });
  }

  #serveAll(): void {
    do this.#serveSome();
    while (this.#arrived.length > 0);
  }

  /** Serves one or all waiting requests. The remaining ones can interleave with those being served. */
  #serveSome(): void {
    const count = this.#options.random.chance(0.5) ? 1 : this.#arrived.length;
    for (const request of this.#arrived.splice(0, count)) this.#service.take(request);
    this.#during("a write", () => this.#service.serve());
  }

  #during(what: string, work: () => void): void {
    const outer = this.#doing;
    this.#doing = what;
    work();
    this.#doing = outer;
  }

  /** A yield point, at which waiting requests may be served. */
  #yieldToRequests(): void {
    const first = this.#arrived[0];
    // No request has arrived while the database opens, when there is no service yet.
    if (first === undefined || !this.#options.random.chance(this.#serveProbability)) return;
    this.#options.count(`${first.kind} during ${this.#doing}`);
    this.#serveSome();
  }

  /** Delivers replies in order, each some time after its step. */
  #reply(reply: Reply): void {
    if ((reply.kind === "done" || reply.kind === "fullCompaction") && reply.id === OWN_ID) return;
    if (reply.kind === "readNow") {
      this.#blockingReply = reply;
      return;
    }
    this.#replies.push({ reply, position: this.#options.files.position });
    this.#options.later(() => {
      const next = this.#replies.shift() as InFlight;
      this.#options.files.certain(next.position);
      this.#options.onReply(next.reply);
    });
  }
}
