import { rulesWithoutPasswords, type User } from "../../execution/acl/index.ts";
import { type CommandSpec, restrictedScript } from "../../execution/commands/index.ts";

const UNRESTRICTED = "on ~* &* +@all";

/** A command in the form in which a shard executes it. */
export interface ShardCommand {
  readonly spec: CommandSpec;
  /** The arguments, without the command name. */
  readonly args: readonly Uint8Array[];
}

/**
 * Wraps a restricted user's script together with the user's ACL rules, because every replica must check the script's
 * calls against the same rules. With `isReadOnly`, any script is wrapped, and becomes a read. Returns undefined if the
 * command can be sent as it is.
 */
export function withAclRules(
  user: User | undefined,
  spec: CommandSpec,
  args: readonly Uint8Array[],
  isReadOnly: boolean,
): ShardCommand | undefined {
  if (spec.hasUndeclaredKeys !== true) return undefined;
  if (user?.unrestricted === false) return restrictedScript(spec, args, rulesWithoutPasswords(user), isReadOnly);
  return isReadOnly ? restrictedScript(spec, args, UNRESTRICTED, true) : undefined;
}
