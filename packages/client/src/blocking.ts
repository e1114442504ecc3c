import type { Answer, RespConnection } from "./connection.ts";
import { Deadline } from "./deadline.ts";
import { ClientError } from "./errors.ts";
import { Busy, Indeterminate, refusal, Unavailable } from "./failures.ts";
import { BLOCKED_MAX, FOR_EVER_MS } from "./limits.ts";
import { RespError, type RespValue } from "./protocol/index.ts";
import type { CallOptions } from "./requests.ts";
import type { Args, Router } from "./routing/index.ts";
import { addressName } from "./slot-map.ts";
import { type Key, slotOf } from "./strings.ts";

const ELSEWHERE: ReadonlySet<string> = new Set(["MOVED", "TRYAGAIN", "CLUSTERDOWN", "LOADING"]);

/**
 * Runs blocking commands such as BLPOP. Each gets a dedicated connection, because it would stall every command
 * pipelined after it. Blocking commands do not use a session, so a popped element can be lost if the connection fails.
 */
export class BlockingCommands {
  readonly #router: Router;
  readonly #connections = new Set<RespConnection>();

  constructor(router: Router) {
    this.#router = router;
    router.dependants.add(() => {
      for (const connection of this.#connections) connection.destroy();
    });
  }

  /** Runs one blocking command. Without `timeoutMs`, only the command's own timeout applies. */
  async run(key: Key, args: Args, { timeoutMs = FOR_EVER_MS, signal }: CallOptions): Promise<RespValue> {
    if (this.#connections.size >= BLOCKED_MAX)
      throw new Busy(`The limit of ${BLOCKED_MAX} blocking commands is reached.`);
    const { ways } = this.#router;
    const { node } = ways.place(this.#router.leaderOf(slotOf(key)));
    // Forwarding is enabled even on a connection to the leader, because leadership can move while the command blocks.
    const connection = ways.open(node, true, { replyTimeoutMs: FOR_EVER_MS });
    this.#connections.add(connection);
    const late = new Deadline(timeoutMs, signal, "unknown");
    try {
      return valueOf(await late.before(new Promise((resolve) => connection.send(args, resolve))), addressName(node));
    } finally {
      late.end();
      this.#connections.delete(connection);
      connection.destroy();
    }
  }
}

function valueOf(answer: Answer, node: string): RespValue {
  if (answer instanceof ClientError) {
    const Kind = answer.mayHaveHappened ? Indeterminate : Unavailable;
    throw new Kind(answer.message, { node, cause: answer });
  }
  if (!(answer instanceof RespError)) return answer;
  throw ELSEWHERE.has(answer.kind) ? new Unavailable(answer.message, { node }) : refusal(answer, { node });
}
