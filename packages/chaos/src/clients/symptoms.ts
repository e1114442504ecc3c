import { ClientError } from "@sherd/client";
import { needsExcuse } from "@sherd/sim/excuses";

/** What a client has seen instead of a result, in the terms of `judge`. This does not say that it is allowed. */
export type Symptom = { readonly error: string } | { readonly anomaly: "connection failure" | "timeout" };

/** The codes of `@sherd/client` and of sockets, and the messages of ioredis. */
const CONNECTION_FAILURE =
  /^SHERD_CLIENT_(CONNECT|LOST|NO_SLOTS):|\b(ECONNREFUSED|ECONNRESET|EPIPE|EHOSTUNREACH|ETIMEDOUT)\b|^(Connection is closed|Reached the max retries per request|None of startup nodes|Command aborted due to connection close)/;
/** The client has given up waiting, retrying or following redirections. */
const TIMEOUT = /^SHERD_CLIENT_(TIMEOUT|REDIRECTS|UNAVAILABLE|DEADLINE|INDETERMINATE):|^Command timed out|^MOVED /;
/** ioredis quotes the last error of a command that it has retried. */
const RETRIED = /^Too many Cluster redirections\. Last error: \w*Error: /;

/** Returns undefined for an exception that no fault can cause. */
export function symptomOf(thrown: unknown): Symptom | undefined {
  if (!(thrown instanceof Error)) return undefined;
  const text = thrown.message.replace(RETRIED, "");
  if (!(thrown instanceof ClientError) && needsExcuse(text)) return { error: text };
  if (TIMEOUT.test(text)) return { anomaly: "timeout" };
  return CONNECTION_FAILURE.test(text) ? { anomaly: "connection failure" } : undefined;
}
