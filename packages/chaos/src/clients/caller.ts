import { ClientError, RespError, type RespValue } from "@sherd/client";
import { Violation } from "@sherd/sim/world";

/** The result of one attempt of a command. */
export type AttemptResult =
  | { readonly outcome: "done"; readonly value: Value }
  /** The attempt had no effect and never will. */
  | { readonly outcome: "refused"; readonly why: string }
  /** The attempt may have taken effect, or still may. */
  | { readonly outcome: "unknown"; readonly why: string };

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

/** Errors with which the server guarantees that the command had no effect. */
const REFUSED_KINDS: ReadonlySet<string> = new Set(["CLUSTERDOWN", "TRYAGAIN", "LOADING", "MISCONF"]);

/** Classifies an error reply by its prefix. An unexpected prefix is a bug in the server or in this program. */
export function classifyError(text: string): AttemptResult {
  const [kind] = text.split(" ") as [string];
  if (kind === "INDETERMINATE") return { outcome: "unknown", why: kind };
  if (REFUSED_KINDS.has(kind)) return { outcome: "refused", why: kind };
  throw new Violation("only expected errors are returned", text);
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

export function classifyClientError(error: unknown): AttemptResult {
  if (!(error instanceof ClientError)) throw error;
  if (error.code === "SHERD_CLIENT_PROTOCOL") throw new Violation("nodes speak RESP", error.message);
  return { outcome: error.outcome === "unknown" ? "unknown" : "refused", why: error.code };
}
