import { type Key, slotOf, textOf } from "./arguments.ts";
import { isOutcomeUnknown, RETRYABLE_ERRORS } from "./attempts.ts";
import { Aborted, Busy, errorFromReply, Indeterminate, Unavailable, Unsupported } from "./call-errors.ts";
import type { CommandResult, ResultHandler } from "./connection.ts";
import { Deadline } from "./deadline.ts";
import { ClientError } from "./errors.ts";
import { BLOCKING_COMMANDS_MAX, CALL_TIMEOUT_MS, NO_TIMEOUT_MS, SESSIONLESS_MS } from "./limits.ts";
import { RespError, type RespValue } from "./protocol/index.ts";
import type { CallOptions } from "./requests.ts";
import { type Args, Call, type Router } from "./routing/index.ts";
import { withoutBlock } from "./stream-reads.ts";
import { WaitedNodes } from "./waited-nodes.ts";
import { Waiter } from "./waiter.ts";

const NOT_LEADER_ERRORS: ReadonlySet<string> = new Set(["MOVED", ...RETRYABLE_ERRORS]);

export interface BlockingCommand {
  readonly args: Args;
  /** There is at least one key. */
  readonly keys: readonly Key[];
  /** It is false only for XREAD. */
  readonly writes: boolean;
  /** Returns the keys of the same command with other arguments. */
  readonly keysOf: (args: Args) => Promise<readonly Key[]>;
}

/**
 * Runs blocking commands such as BLPOP. A command alternates between a wait that takes nothing (SHERD.AWAIT) and an
 * attempt, which is a write in a session and never blocks. Either can be repeated through another node, so no element
 * is lost with a reply.
 *
 * The wait has a dedicated connection, because it would stall every command pipelined after it. The leader reserves an
 * element for the attempt. If the attempt does not take it, the next wait or the end of that connection releases it.
 *
 * If the node lacks SHERD.AWAIT, or the user gets no session, the command itself is sent, and is never retried.
 */
export class BlockingCommands {
  readonly #router: Router;
  readonly #nodes: WaitedNodes;
  /** How long a wait or an attempt is retried. A short timeout of the client must not abandon a popped element. */
  readonly #retryMsMax: number;
  #running = 0;
  #sessionlessUntilMs = 0;

  constructor(router: Router, clientTimeoutMs: number) {
    this.#router = router;
    this.#nodes = new WaitedNodes(router);
    this.#retryMsMax = Math.max(clientTimeoutMs, CALL_TIMEOUT_MS);
  }

  /** Runs one blocking command. Without `timeoutMs`, only the command's own timeout applies. */
  async run(command: BlockingCommand, { timeoutMs = NO_TIMEOUT_MS, signal }: CallOptions): Promise<RespValue> {
    if (signal?.aborted) throw new Aborted("not-done", "The call was aborted.", { cause: signal.reason });
    if (this.#running >= BLOCKING_COMMANDS_MAX)
      throw new Busy(`The limit of ${BLOCKING_COMMANDS_MAX} blocking commands is reached.`);
    this.#running += 1;
    const deadline = new Deadline(timeoutMs, signal, "not-done");
    const waiter = new Waiter(this.#router, this.#nodes, slotOf(command.keys[0] as Key), deadline, this.#retryMsMax);
    try {
      const reply = await this.#alternate(command, waiter, deadline);
      waiter.release();
      return reply;
    } finally {
      deadline.end();
      waiter.close();
      this.#running -= 1;
    }
  }

  async #alternate(command: BlockingCommand, waiter: Waiter, deadline: Deadline): Promise<RespValue> {
    let { args } = command;
    let isResumed = false;
    while (!command.writes || performance.now() >= this.#sessionlessUntilMs) {
      const next = await waiter.wait(args, isResumed);
      if (next === null) return null;
      if (next === "unsupported") break;
      const [kind, ...rest] = next;
      const attempt = [args[0] as Key, ...rest];
      if (textOf(kind) === "command") args = attempt;
      const result = await this.#attempt(command, attempt, deadline);
      if (result instanceof Unsupported) this.#sessionlessUntilMs = performance.now() + SESSIONLESS_MS;
      else if (result instanceof ClientError) throw result;
      else if (result !== null) return result;
      isResumed = true;
    }
    return valueOf(await waiter.sendOnce(args), waiter.nodeName);
  }

  /** The deadline does not end an attempt that may have popped, because only its reply has the element. */
  async #attempt(command: BlockingCommand, args: Args, deadline: Deadline): Promise<CommandResult> {
    const { writes } = command;
    // The attempt may have only one of the command's keys, and must use the session of that key's shard.
    const keys = spanSlots(command.keys) ? await deadline.race(command.keysOf(args)) : command.keys;
    const request = {
      key: keys[0] as Key,
      args: writes ? args : (withoutBlock(args) ?? args),
      writes,
      spansSlots: spanSlots(keys),
      needsSession: writes,
    };
    let onResult: ResultHandler;
    const done = new Promise<CommandResult>((resolve) => {
      onResult = resolve;
    });
    const call = new Call(request, this.#retryMsMax, (result) => onResult(result));
    this.#router.submit(call);
    const result = await deadline.race(done).catch((error: ClientError) => {
      if (!call.inDoubt) this.#router.abandon(call, () => error);
      return done;
    });
    return result instanceof RespError ? errorFromReply(result, call.context) : result;
  }
}

function spanSlots(keys: readonly Key[]): boolean {
  const slot = slotOf(keys[0] as Key);
  return keys.some((key) => slotOf(key) !== slot);
}

function valueOf(result: CommandResult, node: string | undefined): RespValue {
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
