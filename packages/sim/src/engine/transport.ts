import type { Files, Reply, Request, Transport } from "sherd/platform/leveldb";
import { Database, type DatabaseOptions, levelModule, Service } from "sherd/platform/leveldb";
import type { Random } from "../world/index.ts";
import type { EngineFiles } from "./files.ts";

export interface SimTransportOptions {
  readonly files: EngineFiles;
  /** The same, as the process reaches them. */
  readonly mounted: Files;
  readonly database: DatabaseOptions;
  readonly spoil?: ((database: Database) => void) | undefined;
  readonly random: Random;
  /** Of the disk. */
  readonly freeBytes: () => number;
  /** Calls it when some time has passed, unless the process has ended. */
  readonly later: (event: () => void) => void;
  readonly onReply: (reply: Reply) => void;
  /** Told of background work, and of each request that was let in while something else was being done. */
  readonly count: (what: string) => void;
}

interface InFlight {
  readonly reply: Reply;
  /** Of the files when it was given. */
  readonly position: number;
}

/** How often somebody is let in when there is an occasion: it depends on the turn. A small compaction has a hundred of them. */
const LET_IN = [0.5, 0.1, 0.02] as const;
/** How often background work waits for somebody to meet it. */
const ALONE = 0.9;
/** LevelDB begins a table when it has 64 KiB of rows. Runs of seconds write less. */
const SETTLE = 0.1;
/** How often a turn goes on to reclaim space. A real node waits for a pause in writes, which runs of seconds do not have. */
const RECLAIM = 0.1;
/** How tables are compacted changes after so many turns, as with the room on a real disk. */
const POLICY_TURNS = 200;
const ROOMY = { tables: 4, tablesMax: 12, firstLevelBytes: 512 * 1024 };
const SCARCE = { tables: 2, tablesMax: 3, firstLevelBytes: 32 * 1024 };
/** Of requests that nobody has made. */
const OWN_ID = 0;

/**
 * What is a thread in a real node: LevelDB does its work in turns, each at one moment of virtual time. Requests that have
 * arrived until then come in before, behind or in the middle of what it does there; the random numbers say when.
 */
export class SimTransport implements Transport {
  readonly #options: SimTransportOptions;
  readonly #database: Database;
  readonly #service: Service;
  #turns = 0;
  /** What the logs had lost, for people. */
  readonly lost: string;
  readonly #arrived: Request[] = [];
  readonly #replies: InFlight[] = [];
  #awake = false;
  #letIn = 0;
  #doing = "";

  /** Opens the database. @throws SherdError as the database does */
  constructor(options: SimTransportOptions) {
    this.#options = options;
    const meet = (): void => this.#meet();
    const database = new Database(levelModule(), options.mounted, meet, meet);
    this.lost = database.open(options.database);
    this.#database = database;
    options.spoil?.(database);
    this.#service = new Service(database, options.database, (reply) => this.#reply(reply));
    this.#wake();
  }

  send(request: Request): void {
    // Nothing follows from a piece, so it makes no difference when it arrives.
    if (request.kind === "piece") return this.#service.take(structuredClone(request));
    if (request.kind === "write") {
      this.#arrived.push(structuredClone(request));
      if (this.#options.random.chance(SETTLE)) this.#arrived.push({ id: OWN_ID, kind: "settle" });
    } else this.#arrived.push(request);
    this.#wake();
  }

  sizeBytes(done: (bytes: number) => void): void {
    this.#options.later(() => done(this.#options.files.bytes));
  }

  end(done: () => void): void {
    this.#options.later(done);
  }

  #wake(): void {
    if (this.#awake) return;
    this.#awake = true;
    this.#options.later(() => this.#turn());
  }

  #turn(): void {
    const { random } = this.#options;
    this.#awake = false;
    this.#turns += 1;
    this.#database.setCompactionPolicy(Math.floor(this.#turns / POLICY_TURNS) % 2 === 0 ? ROOMY : SCARCE);
    this.#letIn = random.pick(LET_IN);
    if (this.#service.hasWork && !random.chance(this.#arrived.length === 0 ? ALONE : 0.3)) {
      // Who is not served before it can meet it.
      if (random.chance(0.3)) this.#serveAll();
      this.#options.count("background work");
      this.#during("background work", () => this.#service.work());
    } else if (this.#service.canReclaim && random.chance(RECLAIM)) this.#reclaim();
    this.#serveAll();
    if (this.#service.closing) return this.#service.close();
    if (this.#service.hasWork) this.#wake();
  }

  /** Goes on until a table has been rewritten, so that the requests which have arrived can meet that. */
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

  /** Those that are left can meet the ones that are served. */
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

  /** An occasion to let others in. */
  #meet(): void {
    const first = this.#arrived[0];
    // While it opens there is no service yet.
    if (first === undefined || !this.#options.random.chance(this.#letIn)) return;
    this.#options.count(`${first.kind} during ${this.#doing}`);
    this.#serveSome();
  }

  /** Replies come in their order, each some time after its turn. */
  #reply(reply: Reply): void {
    if (reply.kind === "done" && reply.id === OWN_ID) return;
    this.#replies.push({ reply, position: this.#options.files.position });
    this.#options.later(() => {
      const next = this.#replies.shift() as InFlight;
      this.#options.files.certain(next.position);
      this.#options.onReply(next.reply);
    });
  }
}
