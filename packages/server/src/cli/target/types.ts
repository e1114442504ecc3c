export type Answer =
  | { readonly type: "stored" }
  | { readonly type: "value"; readonly bytes: Uint8Array }
  | { readonly type: "missing" }
  /** `existed` is undefined if the protocol does not report it. */
  | { readonly type: "deleted"; readonly existed: boolean | undefined }
  /** `kind` groups failures in reports. It is a RESP error prefix, a gRPC status or the code of a client error. */
  | { readonly type: "failed"; readonly kind: string; readonly text: string };

export type AnswerHandler = (answer: Answer) => void;

export interface KeyValueTarget {
  put(key: Uint8Array, value: Uint8Array, done: AnswerHandler): void;
  get(key: Uint8Array, done: AnswerHandler): void;
  delete(key: Uint8Array, done: AnswerHandler): void;
  /** Closes immediately. Calls in flight get a failure reply. */
  close(): void;
  /** Describes how commands reach their shard, for reports. It may change after the first replies. */
  readonly route: string;
}

/** The RESP errors and gRPC statuses which mean that the shard has no quorum or did not reply in time. */
const UNAVAILABLE: readonly string[] = ["CLUSTERDOWN", "TRYAGAIN", "INDETERMINATE", "UNAVAILABLE", "DEADLINE_EXCEEDED"];

/** Whether the operation failed because the store could not be reached or could not serve. */
export const isUnavailable = (answer: Answer): boolean =>
  answer.type === "failed" && (UNAVAILABLE.includes(answer.kind) || answer.kind.startsWith("SHERD_CLIENT_"));

export const STORED: Answer = { type: "stored" };
export const MISSING: Answer = { type: "missing" };
export const DELETED: Answer = { type: "deleted", existed: true };
export const DELETED_NOTHING: Answer = { type: "deleted", existed: false };
export const DELETED_UNTOLD: Answer = { type: "deleted", existed: undefined };

/** Turns a callback into a promise: `await replyOf((done) => target.get(key, done))`. */
export function answerOf(start: (done: AnswerHandler) => void): Promise<Answer> {
  return new Promise(start);
}

const SHOWN_CHARACTERS_MAX = 200;

/** Formats bytes for display, escaped and truncated. */
export function describeBytes(bytes: Uint8Array): string {
  const text = JSON.stringify(Buffer.from(bytes).toString("latin1"));
  if (text.length <= SHOWN_CHARACTERS_MAX) return text;
  return `${text.slice(0, SHOWN_CHARACTERS_MAX)}... (${bytes.length} bytes)`;
}

export function describeAnswer(answer: Answer): string {
  switch (answer.type) {
    case "value":
      return `the value ${describeBytes(answer.bytes)}`;
    case "failed":
      return `an error: ${answer.text}`;
    case "deleted":
      return answer.existed === false ? "nothing to delete" : "deleted";
    default:
      return answer.type;
  }
}

/** Adds a period unless the text already ends a sentence, as messages from other components may. */
export const sentence = (text: string): string => (/[.!?]$/.test(text) ? text : `${text}.`);
