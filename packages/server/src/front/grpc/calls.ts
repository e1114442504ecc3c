import { type ServerUnaryCall, status } from "@grpc/grpc-js";
import type { Access, User } from "../../core/access/index.ts";
import type { CommandSpec, Reply } from "../../core/command/index.ts";
import type { NodeApi } from "../../core/node/index.ts";
import { userFor } from "../credentials.ts";
import { DeadlineCall, type Work } from "./call.ts";
import { type Command, CommandWork } from "./command-work.ts";
import { Inflight } from "./inflight.ts";
import { DEADLINE_MS_DEFAULT, DEADLINE_MS_MAX, INFLIGHT_DEFAULT } from "./limits.ts";
import { strangerStatus } from "./stranger-status.ts";

export interface CallOptions {
  /** For calls that bring no deadline of their own. Leader changes and unreachable nodes are waited out within it. */
  readonly defaultDeadlineMs?: number | undefined;
  /** Calls given to the node at once; others wait, and beyond a bound get RESOURCE_EXHAUSTED. */
  readonly inflightMax?: number | undefined;
  /** Who may do what; undefined: everybody everything. */
  readonly access?: Access | undefined;
  /** Told of every call when it is over. */
  readonly onCall?: ((call: FinishedCall) => void) | undefined;
}

/** What may be logged of a call: nothing of what it carried. */
export interface FinishedCall {
  /** Of `KVStore` its name alone; of the others with the service: `sherd.v1.Store/Get`. */
  readonly method: string;
  readonly keyBytes: number;
  /** `ok`, `missing`, the first word of the error, or a status of gRPC (`CANCELLED`, `RESOURCE_EXHAUSTED`). */
  readonly result: string;
  readonly ms: number;
}

/** What of a call of any kind matters here. */
export type AnyCall = Pick<ServerUnaryCall<unknown, unknown>, "metadata" | "getPeer" | "getDeadline">;

/** Why a call was not begun. */
export interface Refusal {
  readonly code: status;
  readonly details: string;
}

/** Who waits for a command. One of the two is called, once; none after `abandon`. */
export interface Asker {
  /** `isValid`: false when no state could make the command valid. */
  answer(reply: Reply, isValid: boolean): void;
  refuse(refusal: Refusal): void;
}

/** Runs commands for calls: who may, how many at once, and for how long. The same for all services with keys. */
export class Calls {
  readonly #node: NodeApi;
  readonly #options: CallOptions;
  readonly #commandWork: CommandWork;
  readonly #inflight: Inflight;

  constructor(node: NodeApi, options: CallOptions) {
    this.#node = node;
    this.#options = options;
    this.#commandWork = new CommandWork(node);
    this.#inflight = new Inflight(options.inflightMax ?? INFLIGHT_DEFAULT);
  }

  /** Undefined: it is over already. */
  run(call: AnyCall, command: Command, asker: Asker): DeadlineCall | undefined {
    return this.do(call, command, (user) => this.#commandWork.of(command, call.getPeer(), user), asker);
  }

  /** Does anything that users may do if they may run this command. `user`: who does, at the time; undefined: there are none. */
  do(
    call: AnyCall,
    { spec, args }: Pick<Command, "spec" | "args">,
    workOf: (user: () => User | undefined) => Work | Reply,
    asker: Asker,
  ): DeadlineCall | undefined {
    let user: User | undefined;
    const refusal = (): (() => void) | undefined => {
      const found = this.#userOf(call, spec, args);
      if (found !== undefined && "code" in found) return () => asker.refuse(found);
      user = found;
      return undefined;
    };
    const refuse = refusal();
    if (refuse !== undefined) {
      refuse();
      return undefined;
    }
    const work = workOf(() => user);
    if ("type" in work) {
      asker.answer(work, false);
      return undefined;
    }
    return new DeadlineCall(work, this.#inflight, this.timeoutOf(call), {
      answer: (reply) => asker.answer(reply, true),
      exhausted: (details) => asker.refuse({ code: status.RESOURCE_EXHAUSTED, details }),
      refusal,
    });
  }

  forbiddenBy(call: AnyCall, spec: CommandSpec, args: readonly Uint8Array[]): Refusal | undefined {
    const found = this.#userOf(call, spec, args);
    return found !== undefined && "code" in found ? found : undefined;
  }

  /** As a connection's commands are checked: by `authorization: Basic` in the metadata, or as the default user's. */
  #userOf(call: AnyCall, spec: CommandSpec, args: readonly Uint8Array[]): User | Refusal | undefined {
    const { access } = this.#options;
    if (access === undefined) return undefined;
    const authorization = call.metadata.get("authorization")[0]?.toString();
    const asker = { authorization, address: call.getPeer(), protocol: "gRPC" };
    const refusal = userFor(this.#node, access, asker, spec, args);
    if (typeof refusal !== "string") return refusal;
    if (refusal === "unauthenticated" || refusal === "loading") return strangerStatus(refusal, authorization);
    const what = refusal === "command" ? `run the '${spec.name}' command, which this call is` : `access the ${refusal}`;
    return { code: status.PERMISSION_DENIED, details: `the user has no permissions to ${what}` };
  }

  /** To be told how the call ended. */
  begin(method: string, keyBytes: number): (result: string) => void {
    const fromMs = performance.now();
    return (result) => this.#options.onCall?.({ method, keyBytes, result, ms: performance.now() - fromMs });
  }

  /** How long it may take from here on. */
  timeoutOf(call: AnyCall): number {
    const deadline = call.getDeadline();
    const atMs = deadline instanceof Date ? deadline.getTime() : deadline;
    if (!Number.isFinite(atMs)) return this.#options.defaultDeadlineMs ?? DEADLINE_MS_DEFAULT;
    return Math.min(Math.max(0, atMs - Date.now()), DEADLINE_MS_MAX);
  }
}

/** The result of a call in a word, for logs and metrics. */
export function resultOf(reply: Reply): string {
  if (reply.type === "error") return reply.kind;
  return reply.type === "nil" ? "missing" : "ok";
}
