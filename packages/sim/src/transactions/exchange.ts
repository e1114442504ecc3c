import { type Argv, Failure, type Seen, showReply } from "../checkers/model/index.ts";
import { type Exposure, outcomeOf } from "../excuses/index.ts";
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
  /** Whether all nodes have the format level at which KEYS sees one moment. By default they have. */
  hasKeyViews?(): boolean;
  /** Why the nodes may refuse a request, besides its session and its script. By default, only faults can make them. */
  readonly exposures?: readonly Exposure[];
}

/** The commands of one atomic request: a single command, or MULTI to EXEC. The last reply is the result. */
export type Request = readonly Argv[];

export type Result =
  | { readonly outcome: "done"; readonly reply: Seen; readonly moment: number }
  | { readonly outcome: "refused" | "unknown"; readonly error?: string };

export const multi = (commands: readonly Argv[]): Request => [["multi"], ...commands, ["exec"]];

export const exposuresOf = ({ exposures = ["faults"] }: WorkloadOptions): readonly Exposure[] => exposures;

function ownExposuresOf(request: Request): Exposure[] {
  const [name = ""] = request.at(-1) ?? [];
  if (name === "sherd.once" || name === "sherd.open") return ["session"];
  return name.startsWith("evalsha") ? ["script hash"] : [];
}

/** Sends the requests as one pipeline, and returns one result for each. */
export function* send(
  options: WorkloadOptions,
  requests: readonly Request[],
  how: Omit<Exchange, "commands"> = {},
): Program<Result[]> {
  const received = yield { ...how, commands: requests.flat() };
  let end = 0;
  return requests.map((request) => {
    if (received === undefined) return { outcome: "refused" };
    end += request.length;
    const result = resultOf(options, request, received.slice(end - request.length, end));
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

/** Throws a `Violation` for an error that this request must never get. The connection checks the others' evidence. */
export function resultOf(options: WorkloadOptions, request: Request, received: readonly Received[]): Result {
  const last = received[request.length - 1];
  if (last === undefined) return { outcome: "unknown" };
  const replies = received.map(({ reply }) => reply);
  const failure = replies.find((reply) => reply instanceof Failure);
  if (failure === undefined && !hasFailure(last.reply)) return { outcome: "done", ...last };
  if (failure !== undefined && last.reply instanceof Failure) {
    const outcome = outcomeOf(failure.error, [...exposuresOf(options), ...ownExposuresOf(request)]);
    if (outcome !== undefined) return { outcome, error: failure.kind };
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
