import type { ErrorReply } from "../../execution/commands/index.ts";

/** The client for which an FT command runs. */
export interface IndexCaller {
  /** The result of `replyFormOf`. */
  readonly resp: 2 | 3;
  /** Nobody waits for the reply any more. The command then ends soon, with any reply. */
  readonly isUnwanted: () => boolean;
  /** The client has closed its side of the connection. */
  readonly mayBeUnwanted: () => boolean;
  /** The user may not use all keys. */
  readonly isRestricted: () => boolean;
  /** Returns an error unless the user may now read all keys with these prefixes, and with `writes` change them. */
  readonly checkPrefixes: (prefixes: readonly string[], writes: boolean) => ErrorReply | undefined;
}
