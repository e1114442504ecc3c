import { LOG_REPEAT_KEYS_MAX, LOG_REPEAT_MS } from "./limits.ts";

type LogLevel = "warn" | "error";
type Fields = Readonly<Record<string, unknown>>;

interface Logger {
  log(level: LogLevel, message: string, fields: Fields): void;
}

/** A rate-limited log for problems that peers or clients cause, so that a repeated problem cannot flood the log. */
export class RateLimitedLog {
  readonly #logger: Logger;
  readonly #lastMs = new Map<string, number>();

  constructor(logger: Logger) {
    this.#logger = logger;
  }

  /** Logs the message unless one with the same `key` was logged within the last `LOG_REPEAT_MS`. */
  log(nowMs: number, level: LogLevel, key: string, message: string, fields: Fields): void {
    const last = this.#lastMs.get(key);
    if (last !== undefined && nowMs - last < LOG_REPEAT_MS) return;
    if (this.#lastMs.size >= LOG_REPEAT_KEYS_MAX) this.#lastMs.clear();
    this.#lastMs.set(key, nowMs);
    this.#logger.log(level, message, fields);
  }
}
