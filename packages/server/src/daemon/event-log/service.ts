import type { NodeId } from "../../core/base/index.ts";
import type { PeerQueries } from "../../core/node/index.ts";
import type { ClusterEvents, EventLog, EventQuery } from "../../core/service/event-log/index.ts";
import { EventCollector } from "./collector.ts";
import { EventCopier, type Members } from "./copier.ts";
import { EventCopies } from "./copies.ts";
import type { EventFiles } from "./files.ts";
import { LoginSummaries } from "./logins.ts";

/** Copying begins when the node is ready, so that it does not slow the start, or after this time. */
const START_MS_MAX = 5_000;
/** The events of this time share a message, which limits the traffic that a flood of events causes. */
const SEND_DELAY_MS = 50;

/** Everything that a running node does with events, apart from recording and saving its own. */
export class EventService {
  readonly logins: LoginSummaries;
  readonly #files: EventFiles;
  readonly #copies: EventCopies;
  readonly #collector: EventCollector;
  readonly #copier: EventCopier;
  readonly #openedMs = performance.now();
  #state: "starting" | "copying" | "closed" = "starting";
  #timer: NodeJS.Timeout | undefined;

  /** `files` is for the copies of other nodes' events. */
  constructor(members: Members, queries: Pick<PeerQueries, "ask">, log: EventLog, files: EventFiles) {
    this.#files = files;
    this.#copies = new EventCopies(files, (origin) => members.nodes().has(origin as NodeId));
    this.#collector = new EventCollector(members, queries, log, this.#copies);
    this.#copier = new EventCopier(members, queries, log, this.#copies);
    this.logins = new LoginSummaries(log, this.#openedMs);
    log.onRecorded = () => this.#sendSoon();
  }

  /** Returns undefined if another node's query is not about events. */
  answer(query: unknown): unknown {
    return this.#collector.answer(query) ?? this.#copier.answer(query);
  }

  collect(query: EventQuery): Promise<ClusterEvents> {
    return this.#collector.collect(query);
  }

  /** Call it about once a second. */
  poll(isReady: boolean): void {
    const nowMs = performance.now();
    this.logins.recordDue(nowMs);
    if (this.#state === "starting" && (isReady || nowMs - this.#openedMs >= START_MS_MAX)) this.#state = "copying";
    if (this.#state !== "copying") return;
    void this.#copies.load();
    void this.#copier.send(nowMs);
  }

  close(): Promise<void> {
    this.#state = "closed";
    clearTimeout(this.#timer);
    this.logins.recordDue(Number.POSITIVE_INFINITY);
    return this.#files.close();
  }

  #sendSoon(): void {
    if (this.#state !== "copying") return;
    this.#timer ??= setTimeout(() => {
      this.#timer = undefined;
      void this.#copier.send(performance.now());
    }, SEND_DELAY_MS).unref();
  }
}
