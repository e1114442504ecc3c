/**
 * clients: adapters through which the workload reaches the nodes.
 *
 * Invariants
 * - One call is one attempt. Neither the adapter nor its library retries a command that may have taken effect.
 * - A result is `refused` only if the error guarantees that the command had no effect. Otherwise it is `unknown`.
 * - An error or exception that no fault can cause is a violation. Any other has a symptom, which `evidence` judges.
 *
 * This folder does not choose or record commands.
 */
export { type AttemptResult, type Caller, classifyClientError, type FailedAttempt, type Value } from "./caller.ts";
export { ClusterCaller, CONNECT_TIMEOUT_MS } from "./cluster-caller.ts";
export { ForwardedCaller } from "./forwarded.ts";
export { ioredis } from "./ioredis.ts";
export { routed } from "./routed.ts";
export { symptomOf } from "./symptoms.ts";
