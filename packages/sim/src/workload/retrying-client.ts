import { encodeCommand } from "@sherd/client/protocol";
import type { Operation } from "../checkers/index.ts";
import { isHiddenByProxy, outcomeOf } from "../excuses/index.ts";
import type { SimHost } from "../node/index.ts";
import { shardOf } from "../plan.ts";
import type { Random, World } from "../world/index.ts";
import { errorOf, slotOf } from "./call.ts";
import { chooseOperation, type Mixture, type PlannedOperation } from "./planned-operation.ts";
import type { Recorder } from "./recorder.ts";
import { RetryConnection } from "./retry-connection.ts";
import { Transmission } from "./transmission.ts";

/** How many commands a client has in flight, and how long each lane waits before a new command and before a retry. */
interface Pace {
  readonly lanes: number;
  readonly thinkMs: readonly [number, number];
  readonly againMs: readonly [number, number];
}

const SEPARATE: Pace = { lanes: 3, thinkMs: [1, 60], againMs: [1, 400] };
/** The shared connection sets the pace, so that retries are sent together. */
const PIPELINED: Pace = { lanes: 6, thinkMs: [0, 0], againMs: [0, 0] };
/** The operations have short replies. This script changes nothing, and its reply takes much of a small room. */
const LONG_REPLY = "return string.rep('x', 600)";
const LONG_REPLY_PROBABILITY = 0.3;

/** Whether a command is retried after this error, because it had no effect or its outcome is unknown. */
const isRepeated = (error: { readonly kind: string; readonly text: string }): boolean =>
  error.kind === "MOVED" || (isHiddenByProxy(errorOf(error)) && outcomeOf(errorOf(error), ["faults"]) !== undefined);

interface Session {
  readonly id: number;
  /** The last sequence number that was assigned. */
  last: number;
  /** The sequence numbers that have no reply yet. */
  readonly open: Set<number>;
}

/** What the lanes of one client share. */
interface Shared {
  readonly world: World;
  readonly recorder: Recorder;
  readonly mixture: Mixture;
  readonly pace: Pace;
  readonly fillsRoom: boolean;
  /** By `scopeOf`. */
  readonly sessions: Map<number, Session>;
  /** Keys of one scope use the same session. */
  readonly scopeOf: (key: string) => number;
}

/**
 * A client with its own sessions, which retries each command until the outcome is known. Each command must take effect
 * once. A `pipelined` client has one connection, and one session per shard. Any other has one connection per command in
 * flight and one session per slot, so that a shard has many sessions, which must not interfere with each other.
 */
export class RetryingClient {
  readonly #lanes: readonly Lane[];

  constructor(
    name: string,
    world: World,
    hosts: readonly SimHost[],
    recorder: Recorder,
    mixture: Mixture,
    pipelined: boolean,
    fillsRoom: boolean,
  ) {
    const { plan } = hosts[0] as SimHost;
    const scopeOf = pipelined ? (key: string): number => shardOf(plan, slotOf(key)) : slotOf;
    const pace = pipelined ? PIPELINED : SEPARATE;
    const shared: Shared = { world, recorder, mixture, pace, fillsRoom, sessions: new Map(), scopeOf };
    const pipeline = pipelined
      ? new RetryConnection(name, world, world.random.stream(`line ${name}`), hosts, true)
      : undefined;
    this.#lanes = Array.from({ length: pace.lanes }, (_, at) => {
      const lane = `${name}.${at}`;
      const random = world.random.stream(`repeater ${lane}`);
      return new Lane(lane, random, pipeline ?? new RetryConnection(lane, world, random, hosts, false), shared);
    });
  }

  start(): void {
    for (const lane of this.#lanes) lane.next();
  }

  stop(): void {
    for (const lane of this.#lanes) lane.stop();
  }
}

type Outcome = "done" | "refused" | "unknown";

/** Sends one command at a time. */
class Lane {
  readonly #name: string;
  readonly #random: Random;
  readonly #line: RetryConnection;
  readonly #shared: Shared;
  #stopped = false;

  constructor(name: string, random: Random, line: RetryConnection, shared: Shared) {
    this.#name = name;
    this.#random = random;
    this.#line = line;
    this.#shared = shared;
  }

  stop(): void {
    this.#stopped = true;
    this.#line.stopLosingReplies();
  }

  next(): void {
    this.#shared.world.after(this.#random.between(...this.#shared.pace.thinkMs), () => {
      if (this.#stopped) return;
      const planned = this.#choose();
      this.#begin(this.#shared.recorder.begin(this.#name, planned.key, planned));
    });
  }

  #choose(): PlannedOperation {
    for (;;) {
      const planned = chooseOperation(this.#random, this.#shared.mixture);
      if (planned.watch !== true) return planned;
    }
  }

  #end(operation: Operation, outcome: Outcome): void {
    this.#shared.recorder.end(operation, outcome);
    if (this.#shared.fillsRoom && this.#random.chance(LONG_REPLY_PROBABILITY))
      this.#takeRoom(operation.keys[0] as string);
    else this.next();
  }

  /** Makes one attempt to have a long reply stored, which stays until the session's next write. */
  #takeRoom(key: string): void {
    const session = this.#shared.sessions.get(this.#shared.scopeOf(key));
    if (session === undefined) return this.next();
    session.last += 1;
    const number = session.last;
    session.open.add(number);
    const numbers = [session.id, number, Math.min(...session.open)].map(String);
    const end = (): true => {
      session.open.delete(number);
      this.next();
      return true;
    };
    this.#line.ask(encodeCommand(["SHERD.ONCE", ...numbers, "EVAL", LONG_REPLY, "1", key]), end, end);
  }

  /** Sends the operation in the session of its scope, opening that session first if necessary. */
  #begin(operation: Operation): void {
    const scope = this.#shared.scopeOf(operation.keys[0] as string);
    const session = this.#shared.sessions.get(scope);
    if (session === undefined) return this.#open(operation, scope);
    session.last += 1;
    session.open.add(session.last);
    this.#attempt(operation, session, session.last, false);
  }

  #open(operation: Operation, scope: number): void {
    // Only a session with a base of at least 2^32 follows its slots to another shard.
    const base = (1 + this.#random.below(1_000_000)) * 2 ** 32;
    const bytes = encodeCommand(["SHERD.OPEN", operation.keys[0] as string, String(base)]);
    const again = (): void => this.#later(() => this.#begin(operation));
    this.#line.ask(bytes, again, (reply) => {
      if (reply.type === "error" && isRepeated(reply)) again();
      else if (reply.type === "integer") {
        const id = Number(reply.value);
        // Another lane may have opened a session meanwhile. The redundant one is left to expire.
        if (!this.#shared.sessions.has(scope)) this.#shared.sessions.set(scope, { id, last: base, open: new Set() });
        this.#begin(operation);
        // The session table is full.
      } else this.#end(operation, "refused");
      return true;
    });
  }

  /** `before` says that an earlier attempt with this sequence number may have taken effect. */
  #attempt(operation: Operation, session: Session, number: number, before: boolean): void {
    const once = ["SHERD.ONCE", ...[session.id, number, Math.min(...session.open)].map(String)];
    const transmission = new Transmission(operation, false, once);
    const again = (sent = true): void => this.#later(() => this.#attempt(operation, session, number, before || sent));
    const answered = (outcome: Outcome): void => {
      session.open.delete(number);
      this.#end(operation, outcome);
    };
    this.#line.ask(transmission.bytes, again, (reply) => {
      const kind = reply.type === "error" ? reply.kind : "";
      if (kind === "SESSIONUNKNOWN") {
        const scope = this.#shared.scopeOf(operation.keys[0] as string);
        if (this.#shared.sessions.get(scope) === session) this.#shared.sessions.delete(scope);
        if (before) answered("unknown");
        else this.#begin(operation);
        return true;
      }
      if (kind === "SESSIONFULL") {
        again(false);
        return true;
      }
      const outcome = transmission.take(reply);
      // This was the reply to MULTI or to a queued command, not yet to EXEC.
      if (outcome === undefined) return false;
      const error = transmission.errorIn(reply);
      if (error !== undefined && isRepeated(error)) again(outcome === "unknown");
      else answered(outcome);
      return true;
    });
  }

  #later(body: () => void): void {
    this.#shared.world.after(this.#random.between(...this.#shared.pace.againMs), body);
  }
}
