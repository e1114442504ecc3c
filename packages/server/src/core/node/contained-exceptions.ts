import { type GroupId, isMarkedFatal, RateLimitedLog, SherdError } from "../base/index.ts";
import { recordEvent } from "../env/index.ts";
import {
  type ErrorReply,
  type ExceptionHandler,
  type ExceptionStage,
  internalError,
} from "../execution/commands/index.ts";
import type { NodeOptions } from "./options.ts";

const PLACES: Readonly<Record<ExceptionStage, string>> = {
  arguments: "while its arguments were checked",
  read: "during a read",
  lookAhead: "during a speculative run",
  coordinator: "on the coordinator",
  reply: "while its reply was sent",
};

/** A `SherdError` reports a fault of the disk or the data. Only a script's stack overflow concerns one command. */
const endsNode = (error: unknown): boolean =>
  isMarkedFatal(error) || (error instanceof SherdError && error.code !== "SHERD_STACK_TOO_SMALL");

type Options = Pick<NodeOptions, "env" | "self" | "scripts" | "mayContain">;

/**
 * Turns an exception into an error reply, and logs and counts it. If the node exited instead, a client that retries the
 * command elsewhere would end all nodes in turn.
 */
export class ContainedExceptions implements ExceptionHandler {
  count = 0;
  readonly #options: Options;
  readonly #log: RateLimitedLog;

  constructor(options: Options) {
    this.#options = options;
    this.#log = new RateLimitedLog({
      log: (_level, text, { group, ...details }) =>
        recordEvent(options.env, { kind: "exception", text, group: group as GroupId | undefined }, details),
    });
  }

  contain(error: unknown, stage: ExceptionStage, command: string, group?: GroupId): ErrorReply {
    const { env, self, scripts, mayContain } = this.#options;
    if (endsNode(error) || mayContain?.(error) === false) throw error;
    this.count += 1;
    if (stage !== "arguments" && stage !== "reply") scripts.discardInstances();
    const shard = group === undefined ? "" : ` of shard ${group}`;
    const text = `The command '${command}' threw an exception ${PLACES[stage]}${shard}. The node goes on.`;
    const stack = error instanceof Error ? error.stack : String(error);
    this.#log.log(env.monotonicMs(), "error", text, text, { code: "SHERD_INTERNAL_ERROR", group, command, stack });
    return internalError(self.name);
  }
}
