export type TargetReply =
  | { readonly type: "stored" }
  | { readonly type: "value"; readonly bytes: Uint8Array }
  | { readonly type: "missing" }
  /** `existed` is undefined if the protocol does not report it. */
  | { readonly type: "deleted"; readonly existed: boolean | undefined }
  /** `kind` groups failures in reports. It is a RESP error prefix, a gRPC status or the code of a client error. */
  | { readonly type: "failed"; readonly kind: string; readonly text: string };

export type ReplyHandler = (reply: TargetReply) => void;

export interface KeyValueTarget {
  put(key: Uint8Array, value: Uint8Array, done: ReplyHandler): void;
  get(key: Uint8Array, done: ReplyHandler): void;
  delete(key: Uint8Array, done: ReplyHandler): void;
  /** Closes immediately. Calls in flight get a failure reply. */
  close(): void;
  /** Describes how commands reach their shard, for reports. It may change after the first replies. */
  readonly route: string;
}

/** The RESP errors and gRPC statuses which mean that the shard has no quorum or did not reply in time. */
const UNAVAILABLE: readonly string[] = ["CLUSTERDOWN", "TRYAGAIN", "INDETERMINATE", "UNAVAILABLE", "DEADLINE_EXCEEDED"];

/** Whether the operation failed because the store could not be reached or could not serve. */
export const isUnavailable = (reply: TargetReply): boolean =>
  reply.type === "failed" && (UNAVAILABLE.includes(reply.kind) || reply.kind.startsWith("SHERD_CLIENT_"));

export const STORED: TargetReply = { type: "stored" };
export const MISSING: TargetReply = { type: "missing" };
export const DELETED: TargetReply = { type: "deleted", existed: true };
export const DELETED_NOTHING: TargetReply = { type: "deleted", existed: false };
export const DELETED_UNKNOWN: TargetReply = { type: "deleted", existed: undefined };

/** Turns a callback into a promise: `await replyOf((done) => target.get(key, done))`. */
export function replyOf(start: (done: ReplyHandler) => void): Promise<TargetReply> {
  return new Promise(start);
}

const SHOWN_CHARACTERS_MAX = 200;

/** Formats bytes for display, escaped and truncated. */
export function describeBytes(bytes: Uint8Array): string {
  const text = JSON.stringify(Buffer.from(bytes).toString("latin1"));
  if (text.length <= SHOWN_CHARACTERS_MAX) return text;
  return `${text.slice(0, SHOWN_CHARACTERS_MAX)}... (${bytes.length} bytes)`;
}

export function describeReply(reply: TargetReply): string {
  switch (reply.type) {
    case "value":
      return `the value ${describeBytes(reply.bytes)}`;
    case "failed":
      return `an error: ${reply.text}`;
    case "deleted":
      return reply.existed === false ? "nothing to delete" : "deleted";
    default:
      return reply.type;
  }
}

/** Adds a period unless the text already ends a sentence, as messages from other components may. */
export const sentence = (text: string): string => (/[.!?]$/.test(text) ? text : `${text}.`);
