import { randomBytes } from "node:crypto";
import { type GroupId, type Slot } from "../../core/base/index.ts";
import type { User } from "../../core/execution/acl/index.ts";
import {
  type AsyncReply,
  arityFits,
  type CommandSpec,
  type ErrorReply,
  err,
  largeCommandRefusalOf,
  type Reply,
  SLOT_NOT_SERVED,
  sizeRefusalOf,
  wrongArity,
} from "../../core/execution/commands/index.ts";
import type { SessionHeader } from "../../core/execution/state-machine/index.ts";
import type { NodeApi } from "../../core/node/index.ts";
import {
  CoordinatorRoute,
  Dispatcher,
  type RoutedRequest,
  scriptIdOf,
  USE_HANDLER,
  withAclRules,
} from "../../core/service/dispatch/index.ts";
import { checkReadOnly, isReadOnlyFor, replyAfterLoad } from "../../core/service/keyspace/index.ts";
import type { Work } from "./call.ts";

/** A command, as a gRPC call requests it. */
export interface Command {
  readonly spec: CommandSpec;
  /** The arguments, without the command name. */
  readonly args: readonly Uint8Array[];
  /** An additional check of the arguments, which the service requires. */
  readonly check?: ((args: readonly Uint8Array[]) => ErrorReply | undefined) | undefined;
  /** Returns the session and the sequence number under which the shard deduplicates retries of this command. */
  readonly sessionHeaderFor?: ((shard: GroupId, maySlotsHaveMoved: boolean) => SessionHeader | ErrorReply) | undefined;
}

/** gRPC clients are never redirected, read only from leaders, and use database 0. */
export const GRPC_CLIENT = { redirect: false, allowStale: false, database: 0 } as const;
const NOT_ONCE = err("`once` supports only commands with keys");

/** Routes the commands of gRPC calls with the dispatcher, and wraps each as `Work` that a call can retry. */
export class CommandWork {
  readonly #node: NodeApi;
  readonly #dispatcher: Dispatcher;

  constructor(node: NodeApi) {
    this.#node = node;
    this.#dispatcher = new Dispatcher(node, () => performance.now(), randomBytes);
  }

  /**
   * Returns an error reply if the command is invalid. `client` identifies the caller to admission control. `user` is
   * called before each attempt, because the user's ACL rules may change.
   */
  of(command: Command, client: string, user: () => User | undefined): Work | Reply {
    const { spec, args, check } = command;
    const isInSession = command.sessionHeaderFor !== undefined && spec.flags.includes("write");
    const error =
      check?.(args) ??
      this.#sizeRefusalOf(spec, args) ??
      checkReadOnly(GRPC_CLIENT, this.#node, spec, args, isInSession);
    if (error !== undefined) return error;
    if (spec.opcode === 0) return arityFits(spec, args.length) ? this.#withHandler(command) : wrongArity(spec.name);
    const dispatcher = this.#dispatcher;
    let route = dispatcher.route(spec, args, GRPC_CLIENT, false);
    // A command in a session is never split.
    if (route === USE_HANDLER && isInSession)
      route = dispatcher.routeUnsplit(spec, args, GRPC_CLIENT.database, GRPC_CLIENT);
    if (typeof route === "number" || route instanceof CoordinatorRoute)
      return this.#unsplit(command, route, client, user);
    return route === USE_HANDLER ? this.#withHandler(command) : route;
  }

  /** Applies the limits of the RESP parser. */
  #sizeRefusalOf(spec: CommandSpec, args: readonly Uint8Array[]): ErrorReply | undefined {
    return sizeRefusalOf(args, this.#node.requestLimits) ?? largeCommandRefusalOf(spec, args);
  }

  #unsplit(
    { spec, args, sessionHeaderFor }: Command,
    route: Slot | CoordinatorRoute,
    client: string,
    user: () => User | undefined,
  ): Work | Reply {
    const isCoordinated = route instanceof CoordinatorRoute;
    const slot = isCoordinated ? route.slot : route;
    const scriptId = scriptIdOf(spec, args);
    const isReadOnly = isReadOnlyFor(GRPC_CLIENT, this.#node);
    const isWrite = spec.flags.includes("write") && !isReadOnly;
    let sessionHeader: SessionHeader | undefined;
    if (isWrite && sessionHeaderFor !== undefined) {
      const shard = this.#node.shardOf(slot);
      // This node may learn of a handover only after the write has reached the new owner.
      const mayHaveMoved = this.#node.ownerChanges > 0 || this.#node.map.reshard !== undefined;
      const found = shard === undefined ? SLOT_NOT_SERVED : sessionHeaderFor(shard, mayHaveMoved);
      if ("type" in found) return found;
      sessionHeader = found;
    }
    const run: Work["run"] = (complete) => {
      const sent = withAclRules(user(), spec, args, isReadOnly, this.#node) ?? { spec, args };
      const request: RoutedRequest = {
        ...sent,
        slot,
        isCoordinated,
        scriptId,
        sessionHeader,
        redirect: false,
        allowStale: false,
        complete: this.#hidingLoads(sent.spec, complete),
      };
      if (isWrite) this.#dispatcher.executeWhenAdmitted(request, client);
      else this.#dispatcher.execute(request);
    };
    return { bytes: bytesOf(args), isWrite, isInSession: sessionHeader !== undefined, run };
  }

  /** Call this before each attempt. */
  #hidingLoads(spec: CommandSpec, complete: (reply: Reply) => void): (reply: Reply) => void {
    const { loadGuard } = this.#node;
    const { stamp } = loadGuard;
    return (reply) => complete(loadGuard.hides(stamp) ? replyAfterLoad({}, spec, reply) : reply);
  }

  #withHandler({ spec, args, sessionHeaderFor }: Command): Work | Reply {
    const handler = this.#dispatcher.handlers[spec.name];
    if (handler === undefined) return err(`'${spec.name}' is available only on Redis connections, not through gRPC`);
    const isWrite = spec.flags.includes("write");
    if (isWrite && sessionHeaderFor !== undefined) return NOT_ONCE;
    let pending: AsyncReply | undefined;
    const stopWaiting = (): void => {
      if (pending !== undefined) pending.isClientGone = true;
    };
    const run: Work["run"] = (done) => {
      const complete = this.#hidingLoads(spec, done);
      const result = handler(args, GRPC_CLIENT);
      if ("type" in result) complete(result);
      else if (result.reply !== undefined) complete(result.reply);
      else {
        pending = result;
        result.await(complete);
      }
    };
    return { bytes: bytesOf(args), isWrite, isInSession: false, run, stopWaiting };
  }
}

const bytesOf = (args: readonly Uint8Array[]): number => args.reduce((sum, arg) => sum + arg.length, 0);
