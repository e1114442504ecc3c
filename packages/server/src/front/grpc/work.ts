import { randomBytes } from "node:crypto";
import { rightsOf, type User } from "../../core/access/index.ts";
import { type GroupId, LEVEL_NEWEST, type Slot } from "../../core/base/index.ts";
import {
  type Answer,
  type Answers,
  admit,
  arityFits,
  type CommandSpec,
  type ErrorReply,
  err,
  isCrossing,
  isDivisible,
  type Reply,
  restrictedScript,
  SLOT_NOT_SERVED,
  wrongArity,
} from "../../core/command/index.ts";
import { type Asking, keyspaceAnswers } from "../../core/keyspace/index.ts";
import type { CommandOrigin } from "../../core/machine/index.ts";
import type { NodeApi, Request } from "../../core/node/index.ts";
import type { Work } from "./call.ts";

/** A command, as a call asks for it. */
export interface Command {
  readonly spec: CommandSpec;
  /** Without the name. */
  readonly args: readonly Uint8Array[];
  /** Why this service does not take the arguments. */
  readonly check?: ((args: readonly Uint8Array[]) => ErrorReply | undefined) | undefined;
  /** Its number in the session that its client has with a shard. */
  readonly originIn?: ((shard: GroupId) => CommandOrigin | ErrorReply) | undefined;
}

type Sent = Pick<Command, "spec" | "args">;

/** All keys are those of the whole cluster. */
const ANYWHERE: Asking = { redirect: false, stale: false };
const NOT_ONCE = err("the keys lie in several shards, and only a write of one shard can take effect once");

/** Makes work for the node of commands: those of one shard, of several, and about all keys. */
export class Works {
  readonly #node: NodeApi;
  readonly #keyspace: Answers<Asking>;

  constructor(node: NodeApi) {
    this.#node = node;
    this.#keyspace = keyspaceAnswers(node, () => performance.now(), randomBytes);
  }

  /** A reply: why the command cannot be run as it is; nothing happens. `client`: with whom it shares turns of costly work. */
  of(command: Command, client: string, user: () => User | undefined): Work | Reply {
    const { spec, args, check } = command;
    const refusal = check?.(args);
    if (refusal !== undefined) return refusal;
    if (!arityFits(spec, args.length)) return wrongArity(spec.name);
    if (spec.opcode === 0) return this.#ofSeveral(command);
    const slot = admit(spec, args, (any) => this.#node.shardOf(any), LEVEL_NEWEST);
    if (typeof slot === "number") return this.#ofOne(command, slot, client, user);
    return isCrossing(slot) && isDivisible(spec) ? this.#ofSeveral(command) : slot;
  }

  #ofOne({ spec, args, originIn }: Command, slot: Slot, client: string, user: () => User | undefined): Work | Reply {
    const isWrite = spec.flags.includes("write");
    let origin: CommandOrigin | undefined;
    if (isWrite && originIn !== undefined) {
      const shard = this.#node.shardOf(slot);
      const found = shard === undefined ? SLOT_NOT_SERVED : originIn(shard);
      if ("type" in found) return found;
      origin = found;
    }
    const run: Work["run"] = (complete) => {
      const sent = spec.hidesKeys === true ? scriptFor(user(), spec, args) : { spec, args };
      const request: Request = { ...sent, slot, origin, redirect: false, stale: false, complete };
      const cost = isWrite ? this.#node.costOf(request) : 0;
      if (cost === 0) this.#node.execute(request);
      else this.#executeInTurn(request, cost, client);
    };
    return { bytes: bytesOf(args), isWrite, isNumbered: origin !== undefined, run };
  }

  /** A write that costs all replicas much. */
  #executeInTurn(request: Request, cost: number, client: string): void {
    const { gate } = this.#node;
    const complete = (reply: Reply): void => {
      gate.end(cost);
      request.complete(reply);
    };
    const turn = {
      client,
      takeTurn: (): boolean => {
        if (gate.begin(turn, cost)) this.#node.execute({ ...request, complete });
        return true;
      },
    };
    turn.takeTurn();
  }

  #ofSeveral({ spec, args, originIn }: Command): Work | Reply {
    const answer: Answer<Asking> | undefined = this.#keyspace[spec.name];
    if (answer === undefined) return err(`'${spec.name}' is a command of Redis connections, which calls have none of`);
    const isWrite = spec.flags.includes("write");
    if (isWrite && originIn !== undefined) return NOT_ONCE;
    const run: Work["run"] = (complete) => {
      const answered = answer(args, ANYWHERE);
      if ("type" in answered) complete(answered);
      else if (answered.reply !== undefined) complete(answered.reply);
      else answered.await(complete);
    };
    return { bytes: bytesOf(args), isWrite, isNumbered: false, run };
  }
}

/** What a script calls is judged by every replica, so the rules of a user who may not do everything go along. */
const scriptFor = (user: User | undefined, spec: CommandSpec, args: readonly Uint8Array[]): Sent =>
  user === undefined || user.unrestricted ? { spec, args } : restrictedScript(spec, args, rightsOf(user));

const bytesOf = (args: readonly Uint8Array[]): number => args.reduce((sum, arg) => sum + arg.length, 0);
