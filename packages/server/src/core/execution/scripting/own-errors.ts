import type { Rules } from "../../base/index.ts";
import { err, type Reply } from "../commands/index.ts";

/** The error prefixes on which a forwarding node or `@sherd/client` retries a write, or reports an unknown outcome. */
const SESSION_PREFIXES: ReadonlySet<string> = new Set([
  "SESSIONUNKNOWN",
  "SESSIONGAP",
  "SESSIONACKED",
  "SESSIONFULL",
  "INDETERMINATE",
]);

/** The error prefixes with which a server says that it has not run a command, and on which clients send it again. */
const REFUSAL_PREFIXES: ReadonlySet<string> = new Set([
  "TRYAGAIN",
  "CLUSTERDOWN",
  "LOADING",
  "MOVED",
  "ASK",
  "READONLY",
  "MASTERDOWN",
  "EXECABORT",
]);

/**
 * Puts `ERR` before a script's own error if that has a reserved prefix. A node or a client would otherwise conclude that
 * the script has not run, and could run it twice. The prefixes of a released level never change.
 *
 * `writeError` is the refusal that a read-only cluster gives to all writes of the script. It stays as it is.
 */
export function withoutReservedPrefix(reply: Reply, rules: Rules, writeError: Reply | undefined): Reply {
  if (reply.type !== "error") return reply;
  const { kind, text } = reply;
  if (writeError?.type === "error" && kind === writeError.kind && text.startsWith(writeError.text)) return reply;
  const isReserved =
    (rules.masksReservedScriptErrors && SESSION_PREFIXES.has(kind)) ||
    (rules.masksScriptRefusals && REFUSAL_PREFIXES.has(kind));
  return isReserved ? err(`${kind} ${text}`.trimEnd()) : reply;
}
