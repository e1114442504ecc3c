import type { GroupId } from "../base/index.ts";

/** The kinds of events in the event log, each with the level of its line in the diagnostic log. */
export const EVENT_LEVELS = {
  flushall: "info",
  flushdb: "info",
  swapdb: "info",
  functions: "info",
  "function-load": "info",
  scripts: "info",
  "index-create": "info",
  "index-change": "info",
  "index-drop": "info",
  "index-discarded": "warn",
  "index-failed": "error",
  users: "info",
  logins: "info",
  "login-failures": "warn",
  settings: "info",
  members: "info",
  "node-started": "info",
  "node-stopped": "info",
  leader: "info",
  "requests-stalled": "warn",
  "stall-ended": "info",
  "link-down": "info",
  "link-relayed": "warn",
  "link-unstable": "warn",
  "link-restored": "info",
  shards: "info",
  upgrade: "info",
  compaction: "info",
  expiry: "info",
  recovery: "warn",
  "replica-stopped": "error",
  "replica-resumed": "info",
  "replica-corrupt": "error",
  "replica-rebuilt": "info",
  "copy-restarted": "warn",
  "disk-stuck": "error",
  "disk-slow": "warn",
  "disk-recovered": "info",
  "network-unstable": "warn",
  "network-slow": "warn",
  "network-partial": "warn",
  "network-recovered": "info",
  "command-skipped": "warn",
  exception: "error",
  mismatch: "error",
  "mismatch-acknowledged": "info",
} as const;

export type EventKind = keyof typeof EVENT_LEVELS;

/**
 * `refused` means that the command had no effect, and `unknown` that it may have had one. A `started` event goes only
 * to the diagnostic log, where it remains if the outcome is never recorded.
 */
export type EventOutcome = "done" | "refused" | "unknown" | "started";

/** Something that an operator may later need to look up. The event log adds the time and the node. */
export interface NewEvent {
  readonly kind: EventKind;
  /** The command, or one sentence on what has happened. It must contain no secret. Long texts are truncated. */
  readonly text: string;
  readonly group?: GroupId | undefined;
  /** The error that the client got, or the code of the cause. */
  readonly error?: string | undefined;
  /** The remaining fields are set if a client's command has caused the event. */
  readonly outcome?: EventOutcome | undefined;
  readonly user?: string | undefined;
  readonly address?: string | undefined;
  /** Identifies a numbered write. All attempts to run it have the same id, on whichever node. */
  readonly writeId?: string | undefined;
}

type LogFields = Readonly<Record<string, unknown>>;

export interface EventRecorder {
  /** Stores the event and writes it to the diagnostic log, where `details` are added. It neither waits nor throws. */
  record(event: NewEvent, details?: LogFields): void;
}

interface EventEnv {
  readonly eventLog?: EventRecorder | undefined;
  log(level: (typeof EVENT_LEVELS)[EventKind], message: string, fields: LogFields): void;
}

/**
 * Records an event in this node's event log and diagnostic log. `details`, such as a stack trace, go only to the latter.
 * The caller needs no rate limit. An event that is recorded just before `Env.fatal` may be lost.
 */
export function recordEvent(env: EventEnv, event: NewEvent, details?: LogFields): void {
  if (env.eventLog === undefined) logEvent(env, event, details);
  else env.eventLog.record(event, details);
}

/** Writes an event to the diagnostic log only. */
export function logEvent(env: Pick<EventEnv, "log">, { kind, text, ...fields }: NewEvent, details?: LogFields): void {
  env.log(EVENT_LEVELS[kind], text, { event: kind, ...fields, ...details });
}
