import { appendFileSync, fstatSync } from "node:fs";
import { join } from "node:path";
import { type Logger, multistream, pino, type StreamEntry } from "pino";
import { type GroupId, META_GROUP, type NodeId, SherdError } from "../core/base/index.ts";
import type { Env } from "../core/env/index.ts";
import { appendInThread } from "./append-in-thread.ts";
import { BackgroundWriter } from "./background-writer.ts";
import { FATAL_LOG_MS_MAX, LOG_DRAIN_MS_MAX } from "./limits.ts";
import { LogFile } from "./log-file.ts";
import { printError, textOf } from "./stderr.ts";
import { withTimeout } from "./timeout.ts";

export type LogLevel = "debug" | "info" | "warn" | "error";

export interface NodeLog {
  /** The root logger. Callers must add a `component` field. */
  readonly logger: Logger;
  /** The logger for messages about the process as a whole. */
  readonly process: Logger;
  /**
   * Writes a fatal error to stderr and to the file synchronously, so the process can exit right afterwards. If
   * `diskHangs` is true, it waits at most FATAL_LOG_MS_MAX for the file.
   */
  logFatal(message: string, error: unknown, diskHangs?: boolean): void;
  /** Resolves when all lines are in the file, or after LOG_DRAIN_MS_MAX. */
  close(): Promise<void>;
}

const LOG_FILE = "node.log";

/** The format of warnings and errors on stderr. */
export type LogFormat = "text" | "json";

/** The fields of lines about the process as a whole. */
const PROCESS = { component: "process" } as const;

/**
 * Opens the diagnostic log, which appends JSON lines to `directory`/node.log and rotates by size to node.log.1,
 * node.log.2 and so on. Each line has level, time, node, id (of the node), component and msg, plus code and shard where
 * they apply (docs/formats/reports.md). With `echo`, warnings and errors also go to stderr.
 */
export function openNodeLog(options: {
  readonly directory: string;
  readonly name: string;
  readonly id: NodeId;
  readonly level: LogLevel;
  readonly echo: boolean;
  readonly format?: LogFormat;
  /** Fatal errors go only to the file, because the embedding program reports them. */
  readonly quiet?: boolean;
}): NodeLog {
  const path = join(options.directory, LOG_FILE);
  const file = new LogFile(path, (line) => printError(`${options.name}: ${line}`));
  // A synchronous write to a file would block the node while the disk hangs.
  const stderr = options.echo && fstatSync(2).isFile() ? new BackgroundWriter(2) : undefined;
  const streams: StreamEntry[] = [{ level: options.level, stream: file }];
  if (options.echo) streams.push({ level: "warn", stream: errorStream(options.format ?? "text", stderr) });
  const base = { node: options.name, id: options.id };
  const logger = pino(
    {
      base,
      level: options.level,
      timestamp: pino.stdTimeFunctions.isoTime,
      formatters: { level: (level) => ({ level }) },
    },
    multistream(streams),
  );
  return {
    logger,
    process: logger.child(PROCESS),
    logFatal: (message, error, diskHangs = false) => {
      const detail = error instanceof Error ? (error.stack ?? error.message) : String(error);
      // The stack trace goes to the file. The user needs only the message, which includes the advice of a coded error.
      const short = error instanceof Error ? error.message : detail;
      const time = new Date().toISOString();
      const code = error instanceof SherdError ? error.code : undefined;
      const line = JSON.stringify({ level: "fatal", time, ...base, ...PROCESS, code, err: detail, msg: message });
      const isText = options.format !== "json" || !options.echo;
      const text = isText ? `${options.name}: ${message}: ${short} (details in ${path})` : line;
      if (options.quiet !== true) printFatal(text, stderr, diskHangs);
      // `file` would queue the line behind a write in flight, whose end this process never sees.
      if (diskHangs) return appendInThread(path, `${line}\n`, FATAL_LOG_MS_MAX);
      try {
        appendFileSync(path, `${line}\n`);
      } catch (cause) {
        printError(`${options.name}: the log ${path} cannot be written: ${(cause as Error).message}`);
      }
    },
    close: async () => {
      await withTimeout(LOG_DRAIN_MS_MAX, Promise.all([file.end(), stderr?.drain()]));
    },
  };
}

/** Prints the last line of the process, after those that still wait. */
function printFatal(line: string, stderr: BackgroundWriter | undefined, diskHangs: boolean): void {
  const text = (stderr?.takeBacklog() ?? "") + line;
  if (stderr !== undefined && diskHangs) new BackgroundWriter(2).print(text);
  else printError(text);
}

/** Returns a stream that prints each JSON line unchanged, or as text such as `a: WARN message {"field":1}`. */
function errorStream(format: LogFormat, stderr: BackgroundWriter | undefined): NodeJS.WritableStream {
  const stream = {
    write(line: string): boolean {
      const text = format === "json" ? line.trimEnd() : textOf(line);
      if (stderr === undefined) printError(text);
      else stderr.print(text);
      return true;
    },
  };
  return stream as NodeJS.WritableStream;
}

/** Adapts the logger to core's `Env.log`. The component defaults to "node", and a `group` field becomes `shard`. */
export function logTo(logger: Logger): Env["log"] {
  return (level, message, fields) => {
    if (!logger.isLevelEnabled(level)) return;
    const { group, ...rest } = fields ?? {};
    const shard = group === undefined ? {} : { shard: (group as GroupId) === META_GROUP ? "meta" : group };
    logger[level]({ component: "node", ...shard, ...rest }, message);
  };
}

/** Returns a copy of `env` whose log lines name the given component. */
export const envOf = (component: string, env: Env): Env => ({
  ...env,
  log: (level, message, fields) => env.log(level, message, { component, ...fields }),
});
