import type { Env } from "../../core/env/index.ts";

export const LOG_LEVELS = ["debug", "info", "warn", "error"] as const;
export type ProxyLogLevel = (typeof LOG_LEVELS)[number];

/** A line of the proxy's log, with the fields of a node's log. Further fields depend on the message. */
export interface ProxyLogLine {
  readonly level: ProxyLogLevel | "fatal";
  /** In ISO 8601. */
  readonly time: string;
  readonly msg: string;
  readonly [field: string]: unknown;
}

export const logLine = (level: ProxyLogLine["level"], msg: string, fields?: object): ProxyLogLine => ({
  level,
  time: new Date().toISOString(),
  component: "proxy",
  ...fields,
  msg,
});

/** Returns a log that passes the lines of `levelMin` and above to `write`. */
export const logFrom =
  (levelMin: ProxyLogLevel, write: (line: ProxyLogLine) => void): Env["log"] =>
  (level, message, fields) => {
    if (LOG_LEVELS.indexOf(level) >= LOG_LEVELS.indexOf(levelMin)) write(logLine(level, message, fields));
  };
