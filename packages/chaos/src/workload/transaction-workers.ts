import { createHash } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { RespConnection, RespError, type RespValue } from "@sherd/client";
import { needsExcuse } from "@sherd/sim/excuses";
import {
  type Exchange,
  Failure,
  type Received,
  type Seen,
  type TransactionClient,
  TransactionWorkloads,
} from "@sherd/sim/transactions";
import type { Random } from "@sherd/sim/world";
import { CONNECT_TIMEOUT_MS, classifyClientError } from "../clients/index.ts";
import { BACK_OFF_MS } from "../limits.ts";
import type { Workload } from "./worker.ts";

const MOVE_PROBABILITY = 0.02;
/** This exceeds the time after which a node answers any request. */
const REPLY_TIMEOUT_MS = 15_000;

type Dependencies = Pick<Workload, "recorder" | "nodes" | "thinkMs" | "tls">;

/** Runs the simulator's workloads over several shards on connections to the RESP ports. */
export class TransactionWorkers {
  readonly #dependencies: Dependencies;
  readonly #random: Random;
  readonly #workloads: TransactionWorkloads;
  readonly #workers: TransactionWorker[] = [];
  #isStopped = false;

  constructor(dependencies: Dependencies, random: Random) {
    const { recorder } = dependencies;
    this.#dependencies = dependencies;
    this.#random = random;
    this.#workloads = new TransactionWorkloads(random, {
      moment: () => recorder.nowMs,
      count: (what) => recorder.count(what),
    });
  }

  /** Runs all clients until they are stopped. Rejects with a `Violation`. */
  async run(): Promise<void> {
    const repeat = async (worker: TransactionWorker): Promise<void> => {
      while (!this.#isStopped) await worker.runOnce();
    };
    await Promise.all(this.#workloads.clients.map((client) => repeat(this.#workerOf(client))));
  }

  /** Reads all lists and audits the bank. Call it after `run` has ended. */
  async verify(): Promise<void> {
    await Promise.all(this.#workloads.finalClients.map((client) => this.#workerOf(client).runOnce()));
  }

  #workerOf(client: TransactionClient): TransactionWorker {
    const worker = new TransactionWorker(
      client,
      this.#random.stream(`connections of ${client.name}`),
      this.#dependencies,
    );
    this.#workers.push(worker);
    return worker;
  }

  /** Throws a `Violation` unless the history is strictly serializable. */
  check(): void {
    this.#workloads.check();
  }

  /** Lets the clients end their current work. */
  stop(): void {
    this.#isStopped = true;
  }

  close(): void {
    this.stop();
    for (const worker of this.#workers) worker.close();
  }
}

/** One client, with one connection at a time to a random node. */
class TransactionWorker {
  readonly #client: TransactionClient;
  readonly #random: Random;
  readonly #dependencies: Dependencies;
  #connection: RespConnection | undefined;
  #nodeName: string | undefined;
  #isClosed = false;

  constructor(client: TransactionClient, random: Random, dependencies: Dependencies) {
    this.#client = client;
    this.#random = random;
    this.#dependencies = dependencies;
  }

  async runOnce(): Promise<void> {
    const program = this.#client.next();
    for (let step = program.next(undefined); step.done !== true && !this.#isClosed; ) {
      if (step.value.continues !== true) await this.#connect();
      step = program.next(await this.#send(step.value));
      await sleep(this.#random.between(...this.#dependencies.thinkMs));
    }
  }

  close(): void {
    this.#isClosed = true;
    this.#connection?.destroy();
  }

  async #connect(): Promise<void> {
    if (this.#random.chance(MOVE_PROBABILITY)) this.#connection?.destroy();
    while (this.#connection?.closed !== false && !this.#isClosed) {
      const { name, host, respPort: port } = this.#random.pick(this.#dependencies.nodes.specs);
      this.#nodeName = name;
      const timeouts = { replyTimeoutMs: REPLY_TIMEOUT_MS, connectTimeoutMs: CONNECT_TIMEOUT_MS };
      this.#connection = new RespConnection({ host, port, tls: this.#dependencies.tls, ...timeouts });
      const commands = this.#client.setup;
      const received = (await this.#send({ commands })) ?? [];
      if (received.filter(({ reply }) => reply === "OK").length === commands.length) return;
      this.#connection.destroy();
      await sleep(BACK_OFF_MS);
    }
  }

  async #send({ commands, patienceMs }: Exchange): Promise<Received[] | undefined> {
    const connection = this.#connection;
    if (connection?.closed !== false) return undefined;
    const timer = patienceMs === undefined ? undefined : setTimeout(() => connection.destroy(), patienceMs);
    const received: Received[] = [];
    // A failure closes the connection, so the replies that have arrived are those of the first commands.
    await Promise.all(commands.map((command) => this.#call(connection, command, received)));
    clearTimeout(timer);
    return received;
  }

  /** Adds the reply to `received`, and tells the referee what it needs to know. */
  #call(connection: RespConnection, words: Exchange["commands"][number], received: Received[]): Promise<void> {
    const { recorder } = this.#dependencies;
    const { referee, nowMs: fromMs } = recorder;
    const [host, [command, first = ""]] = [this.#nodeName, words];
    const key = command?.startsWith("evalsha") === true ? first : undefined;
    if (key !== undefined) referee?.onScriptCalled(key, fromMs);
    const onReply = (value: RespValue): void => {
      const untilMs = recorder.nowMs;
      received.push({ reply: seenOf(value), moment: untilMs });
      if (value instanceof RespError) {
        if (needsExcuse(value.message)) referee?.note({ error: value.message, command, key, host, fromMs, untilMs });
      } else if (command === "eval" && value !== "QUEUED")
        referee?.onScriptLoaded(createHash("sha1").update(first).digest("hex"), untilMs);
    };
    const onError = (error: unknown): void => recorder.noteFailure({ ...classifyClientError(error), host }, fromMs);
    return connection.call(words).then(onReply, onError);
  }
}

function seenOf(value: RespValue): Seen {
  if (value instanceof RespError) return new Failure(value.kind, value.message.slice(value.kind.length + 1));
  if (value instanceof Uint8Array) return new TextDecoder().decode(value);
  if (Array.isArray(value)) return value.map(seenOf);
  return value === null || typeof value === "string" ? value : Number(value);
}
