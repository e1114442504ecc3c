import { type ServerUnaryCall, status } from "@grpc/grpc-js";
import { isLargeRequest } from "../../core/base/index.ts";
import type { Access, User } from "../../core/execution/acl/index.ts";
import { type CommandSpec, errorReply, INDETERMINATE, type Reply } from "../../core/execution/commands/index.ts";
import type { NodeApi } from "../../core/node/index.ts";
import { CommandEvents, type CommandSender } from "../../core/service/event-log/index.ts";
import { userFor } from "../credentials.ts";
import { authFailureStatus } from "./auth-failure-status.ts";
import { DeadlineCall, type Work } from "./call.ts";
import { type Command, CommandWork, GRPC_CLIENT } from "./command-work.ts";
import { InFlightLimit } from "./inflight.ts";
import { type ClosingCall, LargeReplies } from "./large-replies.ts";
import { DEADLINE_MS_DEFAULT, DEADLINE_MS_MAX, INFLIGHT_DEFAULT, LARGE_CALLS_BYTES_MAX } from "./limits.ts";

export interface CallOptions {
  /** The deadline for calls that have none. Until the deadline, a call waits for elections and unreachable nodes. */
  readonly defaultDeadlineMs?: number | undefined;
  /** The maximum number of calls in flight. Further calls wait in a bounded queue, or fail with RESOURCE_EXHAUSTED. */
  readonly inflightMax?: number | undefined;
  /** The ACL users. If undefined, every call is allowed. */
  readonly access?: Access | undefined;
  /** Called when a call has finished. */
  readonly onCall?: ((call: FinishedCall) => void) | undefined;
}

/** The facts about a call that may be logged. They include no keys or values. */
export interface FinishedCall {
  /** The method name. It includes the service, as in `sherd.v1.Store/Get`, except for `KVStore`. */
  readonly method: string;
  readonly keyBytes: number;
  /** `ok`, `missing`, the first word of the error, or a gRPC status such as `CANCELLED` or `RESOURCE_EXHAUSTED`. */
  readonly result: string;
  readonly ms: number;
}

/** The members that unary and streaming calls have in common. */
export type AnyCall = Pick<ServerUnaryCall<unknown, unknown>, "metadata" | "getPeer" | "getDeadline"> & ClosingCall;

/** The reason why a call was rejected before it started. */
export interface Refusal {
  readonly code: status;
  readonly details: string;
}

/** Receives the outcome of a command. Exactly one method is called, or none after `abandon`. */
export interface ReplyReceiver {
  /** `isValid` is false if the command is invalid regardless of the data. */
  reply(reply: Reply, isValid: boolean): void;
  refuse(refusal: Refusal): void;
}

const DENIED = errorReply("NOPERM", "the user has no permissions to run this command");

const senderOf = (user: User | undefined, remoteAddress: string): CommandSender => ({
  user,
  socket: { remoteAddress },
  database: GRPC_CLIENT.database,
});

/** Runs the commands of all data services, and enforces permissions, the limit on calls in flight, and deadlines. */
export class Calls {
  readonly #node: NodeApi;
  readonly #options: CallOptions;
  readonly #commandWork: CommandWork;
  readonly #events: CommandEvents;
  readonly #inflight: InFlightLimit;
  readonly #largeInflight: InFlightLimit;
  readonly #largeReplies: LargeReplies = new LargeReplies();

  constructor(node: NodeApi, options: CallOptions) {
    this.#node = node;
    this.#options = options;
    this.#commandWork = new CommandWork(node);
    this.#events = new CommandEvents(node);
    this.#inflight = new InFlightLimit(options.inflightMax ?? INFLIGHT_DEFAULT);
    this.#largeInflight = new InFlightLimit(options.inflightMax ?? INFLIGHT_DEFAULT, {
      running: LARGE_CALLS_BYTES_MAX,
      waiting: LARGE_CALLS_BYTES_MAX,
    });
  }

  /** Runs a command. Returns undefined if the call has already ended. */
  run(call: AnyCall, command: Command, receiver: ReplyReceiver): DeadlineCall | undefined {
    return this.runWork(call, command, (user) => this.#workOf(command, call.getPeer(), user), receiver);
  }

  /** The event log gets the reply of each attempt, because an attempt continues after a deadline or a cancellation. */
  #workOf(command: Command, peer: string, user: () => User | undefined): Work | Reply {
    const work = this.#commandWork.of(command, peer, user);
    const recorded = (reply: Reply): Reply => {
      const sender = senderOf(user(), peer);
      this.#events.onCommand(sender, command.spec, command.args, reply);
      this.#events.onCoordinatorReply(sender, reply);
      return reply;
    };
    if ("type" in work) return recorded(work);
    const run: Work["run"] = (complete) => {
      this.#events.onStart(senderOf(user(), peer), command.spec, command.args);
      return work.run((reply) => complete(recorded(reply)));
    };
    return { ...work, run };
  }

  /**
   * Runs any work under the ACL permissions of the given command. `workOf` builds the work. It gets a function that
   * returns the call's current user, which is undefined if the node has no ACLs.
   */
  runWork(
    call: AnyCall,
    { spec, args }: Pick<Command, "spec" | "args">,
    workOf: (user: () => User | undefined) => Work | Reply,
    receiver: ReplyReceiver,
  ): DeadlineCall | undefined {
    let user: User | undefined;
    const refusal = (): (() => void) | undefined => {
      const result = this.#userOf(call, spec, args);
      if (result !== undefined && "code" in result) return () => receiver.refuse(result);
      user = result;
      return undefined;
    };
    const refuse = refusal();
    if (refuse !== undefined) {
      refuse();
      return undefined;
    }
    const work = workOf(() => user);
    if ("type" in work) {
      receiver.reply(work, false);
      return undefined;
    }
    const { largeRequests } = this.#node;
    const isLarge = isLargeRequest(args, largeRequests);
    const timeoutMs = this.timeoutOf(call, isLarge ? largeRequests.extraMs : 0);
    const inflight = isLarge ? this.#largeInflight : this.#inflight;
    // A blocking read that ran again could miss what had woken it. Waiting reads must leave room for other calls.
    const isRepeatable = !work.isWrite && !spec.flags.includes("blocking");
    const mayWait = (hasWaited: boolean): boolean => (hasWaited ? refusal() === undefined : !inflight.isHalfFull);
    const queued = isRepeatable ? this.#largeReplies.waitingForRoom(work, mayWait) : work;
    return new DeadlineCall(queued, inflight, timeoutMs, {
      reply: (reply) => {
        const why = this.#largeReplies.refusalOf(call, reply);
        if (why === undefined) receiver.reply(reply, true);
        // A write must not fail with RESOURCE_EXHAUSTED, which tells the client that nothing was done.
        else if (work.isWrite)
          receiver.reply(errorReply(INDETERMINATE.kind, `the command took effect, but ${why}`), true);
        else receiver.refuse({ code: status.RESOURCE_EXHAUSTED, details: why });
      },
      exhausted: (details) => receiver.refuse({ code: status.RESOURCE_EXHAUSTED, details }),
      refusal,
    });
  }

  checkPermission(call: AnyCall, spec: CommandSpec, args: readonly Uint8Array[]): Refusal | undefined {
    const result = this.#userOf(call, spec, args);
    return result !== undefined && "code" in result ? result : undefined;
  }

  /**
   * Authenticates the call by its `authorization: Basic` metadata, or as the default user, and checks the ACL rules.
   */
  #userOf(call: AnyCall, spec: CommandSpec, args: readonly Uint8Array[]): User | Refusal | undefined {
    const { access } = this.#options;
    if (access === undefined) return undefined;
    const authorization = call.metadata.get("authorization")[0]?.toString();
    const address = call.getPeer();
    const onDenied = (user: User): void => this.#events.onCommand(senderOf(user, address), spec, args, DENIED);
    const requester = { authorization, address, protocol: "gRPC", onDenied };
    let refusal: ReturnType<typeof userFor>;
    try {
      refusal = userFor(this.#node, access, requester, spec, args);
    } catch (error) {
      return { code: status.INTERNAL, details: this.#node.exceptions.contain(error, "arguments", spec.name).text };
    }
    if (typeof refusal !== "string") return refusal;
    if (refusal === "unauthenticated" || refusal === "loading") return authFailureStatus(refusal, authorization);
    const what =
      refusal === "command" ? `run the '${spec.name}' command, which this call requires` : `access the ${refusal}`;
    return { code: status.PERMISSION_DENIED, details: `the user has no permissions to ${what}` };
  }

  /** Starts timing a call, and returns the function to call with its result. */
  startTiming(method: string, keyBytes: number): (result: string) => void {
    const fromMs = performance.now();
    return (result) => this.#options.onCall?.({ method, keyBytes, result, ms: performance.now() - fromMs });
  }

  /** Returns the time that is left until the call's deadline. `extraMs` is added to the default deadline. */
  timeoutOf(call: AnyCall, extraMs = 0): number {
    const deadline = call.getDeadline();
    const atMs = deadline instanceof Date ? deadline.getTime() : deadline;
    if (!Number.isFinite(atMs)) return (this.#options.defaultDeadlineMs ?? DEADLINE_MS_DEFAULT) + extraMs;
    return Math.min(Math.max(0, atMs - Date.now()), DEADLINE_MS_MAX);
  }
}

/** Returns a one-word result, for logs and metrics. */
export function resultOf(reply: Reply): string {
  if (reply.type === "error") return reply.kind;
  return reply.type === "nil" ? "missing" : "ok";
}
