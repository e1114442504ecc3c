/** Makes ioredis acknowledge a write only when `WAIT` has reported that a replica has it. */
import { type Command, Redis } from "ioredis";
import { HOST } from "../redis/load.ts";

/** The commands with which the loads write. */
const WRITES: ReadonlySet<string> = new Set(["set", "expire", "eval", "evalsha", "exec"]);

/**
 * - `own`: A connection sends `WAIT` behind its writes. That blocks its later commands.
 * - `side`: One further connection waits for the writes of all others, once they have their replies. `WAIT` covers the
 *   replication stream up to its connection's last write, so a `PUBLISH` precedes it, which is replicated but not synced.
 */
export const WAYS = ["own", "side"] as const;
export type Way = (typeof WAYS)[number];

/** Keeps one wait in flight. The next one serves all callers that have arrived meanwhile. */
class SharedWait {
  readonly #send: () => Promise<unknown>;
  #inFlight: Promise<unknown> = Promise.resolve();
  #next: Promise<unknown> | undefined;

  constructor(send: () => Promise<unknown>) {
    this.#send = send;
  }

  /** Resolves with a wait that is sent after this call. */
  join(): Promise<unknown> {
    this.#next ??= this.#inFlight.then(async () => {
      await new Promise((resolve) => process.nextTick(resolve));
      this.#next = undefined;
      this.#inFlight = this.#send();
      return this.#inFlight;
    });
    return this.#next;
  }
}

/** Applies to all clients of this port while `run` lasts. It wraps the prototype, because BullMQ creates its own clients. */
export async function withWaits<Result>(port: number, way: Way, run: () => Promise<Result>): Promise<Result> {
  const side = new Redis({ host: HOST, port, retryStrategy: () => null, lazyConnect: true });
  const sideWait = new SharedWait(() => side.pipeline().publish("waits", "").wait(1, 0).exec().then(checked));
  const ownWaits = new Map<Redis, SharedWait>();
  const waitOf = (client: Redis): SharedWait => {
    if (!ownWaits.has(client)) ownWaits.set(client, new SharedWait(() => client.wait(1, 0)));
    return ownWaits.get(client) as SharedWait;
  };
  const { prototype } = Redis;
  const send = Reflect.get(prototype, "sendCommand");
  prototype.sendCommand = function (this: Redis, command: Command, stream) {
    // A command that is sent before the connection is ready passes here again.
    if (this.options.port === port && this.status === "ready" && WRITES.has(command.name)) {
      const { resolve, reject } = command;
      const own = way === "own" ? waitOf(this).join() : undefined;
      command.resolve = (reply: unknown) => void (own ?? sideWait.join()).then(() => resolve(reply), reject);
    }
    return send.call(this, command, stream);
  };
  try {
    if (way === "side") await side.connect();
    return await run();
  } finally {
    prototype.sendCommand = send;
    side.disconnect();
  }
}

function checked(replies: readonly (readonly [Error | null, unknown])[] | null): void {
  for (const [error] of replies ?? []) if (error) throw error;
}
