import type { ProxyCounts, ProxyEnv } from "./options.ts";

const WINDOW_MS = 10_000;
/** Fewer commands in a window are no burden for the coordinator. */
const COMMANDS_MIN = 1_000;
const REPEAT_MS = 3_600_000;

const MESSAGE =
  "most commands take the slow path across shards only to keep the order of pipelines, so more shards will not make them faster; give each caller its own connection, or start the proxy with --ordered-pipelines slot, after which pipelined commands may take effect in any order unless they share a key or a hash tag";

/** Logs when `ordered-pipelines yes` keeps the proxy from sending most commands to their shards. */
export class OrderAdvice {
  readonly #env: ProxyEnv;
  readonly #counts: ProxyCounts;
  #before = { commands: 0, orderedCommands: 0 };
  #windowMs = 0;
  #silenceMs = 0;

  constructor(env: ProxyEnv, counts: ProxyCounts) {
    this.#env = env;
    this.#counts = counts;
  }

  tick(elapsedMs: number): void {
    this.#windowMs += elapsedMs;
    this.#silenceMs -= elapsedMs;
    if (this.#windowMs < WINDOW_MS) return;
    const { commands, orderedCommands } = this.#counts;
    const [all, ordered] = [commands - this.#before.commands, orderedCommands - this.#before.orderedCommands];
    this.#before = { commands, orderedCommands };
    this.#windowMs = 0;
    if (ordered < COMMANDS_MIN || 2 * ordered <= all || this.#silenceMs > 0) return;
    this.#silenceMs = REPEAT_MS;
    this.#env.log("warn", MESSAGE, { commands: ordered, of: all, seconds: WINDOW_MS / 1_000 });
  }
}
