import type { Answer, RespConnection } from "./connection.ts";
import { Deadline } from "./deadline.ts";
import { ClientError } from "./errors.ts";
import { Indeterminate, refusal, Unsupported } from "./failures.ts";
import { RETRY_DELAY_MS_MAX, RETRY_DELAY_MS_MIN } from "./limits.ts";
import { RespError, type RespValue } from "./protocol/index.ts";
import type { CallOptions, Requests } from "./requests.ts";
import { type Args, closed } from "./routing/index.ts";
import { addressName } from "./slot-map.ts";

const FORWARD: Args = ["SHERD.FORWARD"];
const NOT_NOW: ReadonlySet<string> = new Set(["TRYAGAIN", "CLUSTERDOWN", "LOADING"]);

export interface Question {
  readonly args: Args;
  /** True if the command is read-only, so that it is safe to retry when its reply is lost. */
  readonly repeatable: boolean;
  /** True if the command covers all shards. The node must then forward it to the shards that it does not lead. */
  readonly wholeCluster: boolean;
}

/** Sends a command that belongs to no single shard to any reachable node, and retries with exponential backoff. */
export async function askAnyone(requests: Requests, question: Question, options: CallOptions): Promise<RespValue> {
  const { signal, timeoutMs = requests.timeoutMs } = options;
  const late = new Deadline(timeoutMs, signal, question.repeatable ? "not-done" : "unknown");
  try {
    for (let delayMs = RETRY_DELAY_MS_MIN; ; delayMs = Math.min(2 * delayMs, RETRY_DELAY_MS_MAX)) {
      const connection = requests.router.ways.around(undefined);
      if (connection === undefined) throw closed();
      const answer = await late.before(ask(connection, question));
      const place = { node: addressName(connection) };
      if (answer instanceof RespError && !NOT_NOW.has(answer.kind)) throw refusal(answer, place);
      if (!(answer instanceof ClientError || answer instanceof RespError)) return answer;
      if (answer instanceof ClientError && answer.outcome === "unknown" && !question.repeatable) {
        throw new Indeterminate(answer.message, { ...place, cause: answer });
      }
      late.reason = answer.message;
      await late.before(new Promise((resolve) => setTimeout(resolve, delayMs)));
    }
  } finally {
    late.end();
  }
}

async function ask(connection: RespConnection, { args, wholeCluster }: Question): Promise<Answer> {
  const send = (command: Args): Promise<Answer> => new Promise((resolve) => connection.send(command, resolve));
  if (!wholeCluster) return send(args);
  const forwards = await send(FORWARD);
  if (forwards instanceof RespError && !NOT_NOW.has(forwards.kind)) {
    throw new Unsupported(`${addressName(connection)} cannot forward commands to other shards: ${forwards.message}`);
  }
  return forwards instanceof ClientError || forwards instanceof RespError ? forwards : send(args);
}
