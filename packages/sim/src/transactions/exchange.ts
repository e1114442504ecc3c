import { type Argv, Failure, type Seen, showReply } from "../checkers/model/index.ts";
import { Violation } from "../world/index.ts";

/** A pipeline that a client sends on the RESP port of any node. */
export interface Exchange {
  readonly commands: readonly Argv[];
  /** The pipeline needs the connection of the previous one. If that is gone, it is not sent. */
  readonly continues?: boolean;
  /** The client closes the connection after this time, unless it has all replies. */
  readonly patienceMs?: number | undefined;
  /** The client waits until this returns true. Only the simulator supports this and `gapMs`. */
  readonly when?: () => boolean;
  /** The time between two commands. The client does not wait for their replies. */
  readonly gapMs?: number;
}

/** A reply, and the logical time of its arrival. */
export interface Received {
  readonly reply: Seen;
  readonly moment: number;
}

/** A piece of a client's work. It is resumed with the replies that arrived, or with undefined if nothing was sent. */
export type Program<Result = void> = Generator<Exchange, Result, readonly Received[] | undefined>;

export interface WorkloadOptions {
  /** Advances the logical clock that also stamps the replies. */
  moment(): number;
  /** Counts an event for the summary. */
  count(what: string): void;
  /** How often replicas have lowered their log time. */
  lowerings?(): number;
  /** A number that grows whenever a replica learns of a change of its leader. */
  leaderChanges?(): number;
  /** The nodes have lowered limits. Matches the errors with which they reject a request for its size. */
  readonly overLimits?: RegExp;
  /** No faults are injected, so every request must be served. */
  readonly isFaultFree?: boolean;
  /** The commands are rejected until an upgrade has ended. */
  readonly needsNewestLevel?: boolean;
}

/** The commands of one atomic request: a single command, or MULTI to EXEC. The last reply is the result. */
export type Request = readonly Argv[];

export type Result =
  | { readonly outcome: "done"; readonly reply: Seen; readonly moment: number }
  | { readonly outcome: "refused" | "unknown"; readonly error?: string };

export const multi = (commands: readonly Argv[]): Request => [["multi"], ...commands, ["exec"]];

export const UNAVAILABLE: ReadonlySet<string> = new Set([
  "CLUSTERDOWN",
  "TRYAGAIN",
  "MISCONF",
  "LOADING",
  "INDETERMINATE",
]);
const REJECTED = /^(NOSCRIPT|SESSION)/;

/** Sends the requests as one pipeline, and returns one result for each. */
export function* send(
  options: WorkloadOptions,
  requests: readonly Request[],
  how: Omit<Exchange, "commands"> = {},
): Program<Result[]> {
  const leaderChanges = options.leaderChanges?.();
  const received = yield { ...how, commands: requests.flat() };
  const hasLeaderChanged = leaderChanges !== options.leaderChanges?.();
  let end = 0;
  return requests.map((request) => {
    if (received === undefined) return { outcome: "refused" };
    end += request.length;
    const result = resultOf(options, request, received.slice(end - request.length, end), hasLeaderChanged);
    options.count(`multi-key workloads: ${result.outcome}`);
    return result;
  });
}

export function* sendOne(
  options: WorkloadOptions,
  request: Request,
  how?: Omit<Exchange, "commands">,
): Program<Result> {
  const [result] = yield* send(options, [request], how);
  return result as Result;
}

/** Throws a `Violation` for an error that is not documented. */
export function resultOf(
  options: WorkloadOptions,
  request: Request,
  received: readonly Received[],
  hasLeaderChanged = false,
): Result {
  const last = received[request.length - 1];
  if (last === undefined) return { outcome: "unknown" };
  const replies = received.map(({ reply }) => reply);
  const failure = replies.find((reply) => reply instanceof Failure);
  if (failure === undefined && !hasFailure(last.reply)) return { outcome: "done", ...last };
  if (failure !== undefined && last.reply instanceof Failure) {
    const { kind, message } = failure;
    const isUnavailable = UNAVAILABLE.has(kind) && options.isFaultFree !== true;
    // Leaderships are transferred even without faults. A write in a client's session is then left to its client to retry.
    const mustRetry = hasLeaderChanged && request.at(-1)?.[0] === "sherd.once";
    if ((isUnavailable || mustRetry) && kind === "INDETERMINATE") {
      if (!isUnavailable) options.count("multi-key workloads: retry after a leadership transfer");
      return { outcome: "unknown", error: kind };
    }
    const isEarly = options.needsNewestLevel === true && message.includes("SHERD_LEVEL_NOT_YET");
    // A shard that faults keep from committing cannot raise its level, and the write's wait for that times out.
    const isLevelLate = options.isFaultFree !== true && message.includes("the newest level is not in force yet");
    if (isUnavailable || isEarly || isLevelLate || REJECTED.test(kind) || options.overLimits?.test(message))
      return { outcome: "refused", error: kind };
  }
  throw new Violation("only expected errors are returned", `${show(request)}: ${showReply(replies)}`);
}

const hasFailure = (reply: Seen): boolean =>
  reply instanceof Failure || (Array.isArray(reply) && reply.some(hasFailure));

export const show = (request: Request): string =>
  request.map((command) => command.map((word) => word.slice(0, 40).replaceAll("\n", " ")).join(" ")).join("; ");

/**
 * Watches the keys, and then sends `reads`. Returns their replies, or undefined if any of this has failed. After
 * success, the caller must continue with an EXEC.
 */
export function* watchAndRead(
  options: WorkloadOptions,
  keys: readonly string[],
  reads: readonly Argv[],
): Program<Seen[] | undefined> {
  const requests = [["watch", ...keys], ...reads].map((command) => [command]);
  const results = yield* send(options, requests);
  const replies = results.flatMap((result) => (result.outcome === "done" ? [result.reply] : []));
  if (replies.length === results.length) return replies.slice(1);
  // The empty transaction ends the watch even if it is rejected.
  yield { commands: multi([]), continues: true };
  return undefined;
}
