import { type Key, slotOf } from "./arguments.ts";
import { isOutcomeUnknown, RETRYABLE_ERRORS } from "./attempts.ts";
import { Busy, errorFromReply, Indeterminate, Unavailable } from "./call-errors.ts";
import type { CommandResult } from "./connection.ts";
import { Deadline } from "./deadline.ts";
import { ClientError } from "./errors.ts";
import { BLOCKING_COMMANDS_MAX, NO_TIMEOUT_MS } from "./limits.ts";
import { RespError, type RespValue } from "./protocol/index.ts";
import type { CallOptions } from "./requests.ts";
import type { Args, Router } from "./routing/index.ts";
import { addressName } from "./slot-map.ts";

const NOT_LEADER_ERRORS: ReadonlySet<string> = new Set(["MOVED", ...RETRYABLE_ERRORS]);

/**
 * Runs blocking commands such as BLPOP. Each gets a dedicated connection, because it would stall every command
 * pipelined after it. Blocking commands do not use a session, so a popped element can be lost if the connection fails.
 */
export class BlockingCommands {
  readonly #router: Router;
  #running = 0;

  constructor(router: Router) {
    this.#router = router;
  }

  /** Runs one blocking command. Without `timeoutMs`, only the command's own timeout applies. */
  async run(key: Key, args: Args, { timeoutMs = NO_TIMEOUT_MS, signal }: CallOptions): Promise<RespValue> {
    if (this.#running >= BLOCKING_COMMANDS_MAX)
      throw new Busy(`The limit of ${BLOCKING_COMMANDS_MAX} blocking commands is reached.`);
    const { routes } = this.#router;
    const { node } = routes.targetFor(this.#router.leaderOf(slotOf(key)));
    // Forwarding is enabled even on a connection to the leader, because leadership can move while the command blocks.
    const connection = routes.open(node, true, { replyTimeoutMs: NO_TIMEOUT_MS });
    this.#running += 1;
    const deadline = new Deadline(timeoutMs, signal, "unknown");
    try {
      return valueOf(await deadline.race(new Promise((resolve) => connection.send(args, resolve))), addressName(node));
    } finally {
      deadline.end();
      this.#running -= 1;
      connection.destroy();
    }
  }
}

function valueOf(result: CommandResult, node: string): RespValue {
  if (result instanceof ClientError) {
    const Kind = result.mayHaveHappened ? Indeterminate : Unavailable;
    throw new Kind(result.message, { node, cause: result });
  }
  if (!(result instanceof RespError)) return result;
  if (isOutcomeUnknown(result)) throw new Indeterminate(result.message, { node });
  throw NOT_LEADER_ERRORS.has(result.kind)
    ? new Unavailable(result.message, { node })
    : errorFromReply(result, { node });
}
