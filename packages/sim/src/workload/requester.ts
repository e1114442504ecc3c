import { encodeCommand } from "@sherd/client/protocol";
import { concatBytes, latin1, latin1Bytes } from "sherd/core/base";
import type { Reply } from "sherd/core/execution/commands";
import { type Argv, Failure, type Request, type Seen, show, showReply } from "../checkers/model/index.ts";
import { type Exposure, outcomeOf } from "../excuses/index.ts";
import type { SimHost } from "../node/index.ts";
import { type Random, Violation, type World } from "../world/index.ts";
import { ClientConnection } from "./connection.ts";

const MOVE_PROBABILITY = 0.03;
/** A node that has just rejected a request may stay partitioned for a long time. */
const MOVE_AFTER_REFUSAL_PROBABILITY = 0.5;
const EXPOSURES: readonly Exposure[] = ["faults", "level", "script length"];

/** "refused": the request had no effect and never will. "unknown": it may take effect at any later time, or never. */
export type Outcome = "refused" | "unknown" | { readonly reply: Seen };

/** The dependencies of the clients that are checked against the model. */
export interface ClientDependencies {
  readonly world: World;
  /** The hosts to which clients connect. */
  hosts: readonly SimHost[];
  /** Whether the run has tiny limits, so that nodes may reject a command for its size. */
  readonly isLimited: boolean;
}

interface Pipeline {
  readonly requests: readonly Request[];
  readonly outcomes: Outcome[];
  /** The replies so far to the current request. */
  replies: Seen[];
  isSent: boolean;
  readonly done: (outcomes: readonly Outcome[]) => void;
}

const commandsOf = (request: Request): readonly Argv[] =>
  request.length === 1 ? request : [["multi"], ...request, ["exec"]];

export const encode = ([name = "", ...args]: Argv): Uint8Array => encodeCommand([name, ...args.map(latin1Bytes)]);

/**
 * Sends pipelines of requests to one database on the forwarding port, one pipeline at a time, and reports their
 * outcomes.
 */
export class Requester {
  readonly #dependencies: ClientDependencies;
  readonly #random: Random;
  readonly #database: number;
  #connection: ClientConnection | undefined;
  #host: SimHost | undefined;
  #pipeline: Pipeline | undefined;
  #wasRefused = false;

  constructor(dependencies: ClientDependencies, random: Random, database: number) {
    this.#dependencies = dependencies;
    this.#random = random;
    this.#database = database;
  }

  /** The host of the most recent connection. */
  get host(): SimHost | undefined {
    return this.#host;
  }

  /** Sends a pipeline. `done` is always called asynchronously. */
  send(requests: readonly Request[], done: Pipeline["done"]): void {
    if (this.#random.chance(this.#wasRefused ? MOVE_AFTER_REFUSAL_PROBABILITY : MOVE_PROBABILITY)) this.close();
    const pipeline: Pipeline = { requests, outcomes: [], replies: [], isSent: false, done };
    this.#pipeline = pipeline;
    if (this.#connection !== undefined) return this.#write(pipeline);
    const { world, hosts } = this.#dependencies;
    this.#host = this.#random.pick(hosts);
    this.#connection = ClientConnection.openForApplication(world, this.#random, this.#host, {
      onReply: (reply) => this.#onReply(seenOf(reply)),
      onBroken: () => this.close(),
    });
    if (this.#connection === undefined) this.close();
    else this.#connection.send(encode(["select", `${this.#database}`]));
  }

  /** Closes the connection. Requests in flight get an unknown outcome. */
  close(): void {
    this.#connection?.close();
    this.#connection = undefined;
    const pipeline = this.#pipeline;
    if (pipeline === undefined) return;
    this.#pipeline = undefined;
    const outcomes = pipeline.requests.map(
      (_, at) => pipeline.outcomes[at] ?? (pipeline.isSent ? "unknown" : "refused"),
    );
    this.#dependencies.world.after(0, () => pipeline.done(outcomes));
  }

  #write(pipeline: Pipeline): void {
    pipeline.isSent = true;
    this.#connection?.send(concatBytes(pipeline.requests.flatMap(commandsOf).map(encode)));
  }

  #onReply(reply: Seen): void {
    const pipeline = this.#pipeline;
    if (pipeline === undefined)
      throw new Violation("a request gets at most one reply", `an extra reply: ${showReply(reply)}`);
    if (!pipeline.isSent) {
      if (reply === "OK") return this.#write(pipeline);
      if (this.#isRefusal(reply)) return this.close();
      throw new Violation("only expected errors are returned", `SELECT: ${showReply(reply)}`);
    }
    const request = pipeline.requests[pipeline.outcomes.length] as Request;
    pipeline.replies.push(reply);
    if (pipeline.replies.length < commandsOf(request).length) return;
    pipeline.outcomes.push(this.#outcomeOf(request, pipeline.replies.slice(0, -1), reply));
    pipeline.replies = [];
    if (pipeline.outcomes.length < pipeline.requests.length) return;
    this.#pipeline = undefined;
    this.#wasRefused = pipeline.outcomes.some((outcome) => typeof outcome === "string");
    pipeline.done(pipeline.outcomes);
  }

  /** `queued` holds the replies to MULTI and to the queued commands. */
  #outcomeOf(request: Request, queued: readonly Seen[], reply: Seen): Outcome {
    const failure = queued.find((one) => one instanceof Failure);
    if (failure !== undefined) {
      if (this.#isRefusal(failure) && reply instanceof Failure && reply.kind === "EXECABORT") return "refused";
      throw new Violation("only expected errors are returned", `${show(request)}: ${showReply([...queued, reply])}`);
    }
    return this.#meaningOf(reply) ?? { reply };
  }

  #isRefusal(reply: Seen): boolean {
    return this.#meaningOf(reply) === "refused";
  }

  #meaningOf(reply: Seen): "refused" | "unknown" | undefined {
    if (!(reply instanceof Failure)) return undefined;
    return outcomeOf(reply.error, this.#dependencies.isLimited ? [...EXPOSURES, "size"] : EXPOSURES);
  }
}

export function seenOf(reply: Reply): Seen {
  if (reply.type === "simple") return reply.text;
  if (reply.type === "bulk") return latin1(reply.bytes);
  if (reply.type === "integer") return Number(reply.value);
  if (reply.type === "error") return new Failure(reply.kind, reply.text);
  // Connections speak RESP2, whose only remaining type is nil.
  return reply.type === "array" ? reply.items.map(seenOf) : null;
}
