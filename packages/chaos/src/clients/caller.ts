import { ClientError, RespError, type RespValue } from "@sherd/client";
import { outcomeOf } from "@sherd/sim/excuses";
import { Violation } from "@sherd/sim/world";
import { type Symptom, symptomOf } from "./symptoms.ts";

/** An attempt without a result. */
export interface FailedAttempt {
  /** `refused`: the attempt had no effect and never will. `unknown`: it may have taken effect, or still may. */
  readonly outcome: "refused" | "unknown";
  readonly why: string;
  /** What a fault must explain. It is missing if the test has closed the connection itself. */
  readonly symptom?: Symptom | undefined;
  /** The node that the client used, if it knows that. */
  readonly host?: string | undefined;
}

/** The result of one attempt of a command. */
export type AttemptResult = { readonly outcome: "done"; readonly value: Value } | FailedAttempt;

/** The replies that the workload's commands can get. */
export type Value = string | number | null | readonly (string | null)[];

/** Adapts a real client to the workload. It never retries a command that may have taken effect. */
export interface Caller {
  readonly kind: string;
  /** True if pipelined commands on one key take effect in the order in which they were sent. */
  readonly keepsOrder: boolean;
  call(key: string, args: readonly string[]): Promise<AttemptResult>;
  /** Connects again after all nodes have changed their addresses. No command may be in flight. */
  reconnect(): void;
  close(): void;
}

/** Throws for an error that no fault can cause. Whether a fault has caused this one is judged later. */
export function classifyError(error: string): FailedAttempt {
  const outcome = outcomeOf(error, ["faults"]);
  if (outcome === undefined) throw new Violation("only expected errors are returned", error);
  return { outcome, why: error.split(" ")[0] as string, symptom: { error } };
}

export function classifyReply(reply: RespValue): AttemptResult {
  if (reply instanceof RespError) return classifyError(reply.message);
  if (Array.isArray(reply)) return { outcome: "done", value: reply.map(bulk) };
  if (typeof reply === "string" || typeof reply === "number") return { outcome: "done", value: reply };
  return { outcome: "done", value: bulk(reply) };
}

function bulk(reply: RespValue): string | null {
  if (reply === null) return null;
  if (reply instanceof Uint8Array) return new TextDecoder().decode(reply);
  throw new Violation("replies match their commands", `a command got the reply ${JSON.stringify(reply)}`);
}

export function classifyClientError(error: unknown): FailedAttempt {
  if (!(error instanceof ClientError)) throw error;
  if (error.code === "SHERD_CLIENT_PROTOCOL") throw new Violation("nodes speak RESP", error.message);
  const symptom = symptomOf(error);
  if (symptom === undefined && error.code !== "SHERD_CLIENT_CLOSED")
    throw new Violation("only expected errors are returned", error.message);
  return { outcome: error.outcome === "unknown" ? "unknown" : "refused", why: error.code, symptom };
}
