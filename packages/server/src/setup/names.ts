/** The names of hosts and clients, which share one directory. */
import { SherdError } from "../core/base/index.ts";
import { SERVICE_USERS } from "../daemon/stamp-user.ts";
import { describeIssues, nameSchema } from "../planning/cluster-file.ts";

export const OPERATOR: string = SERVICE_USERS.operator;
export const FIRST_CLIENT = "app";
export const BACKUP_USER: string = SERVICE_USERS.backup;
export const PROXY_USER: string = SERVICE_USERS.proxy;
/** `sherd setup rotate` takes this name beside those of users. */
export const CA = "ca";

/** A client's name is also that of its ACL user. `sherd acl rescue` creates the user `rescue`. */
export const RESERVED_USERS: readonly string[] = [OPERATOR, BACKUP_USER, PROXY_USER, "default", "rescue", CA];

export const invalid = (detail: string): SherdError => new SherdError("SHERD_CONFIG_INVALID", detail);

/** Throws SHERD_CONFIG_INVALID unless a new folder can have this name, also where file names ignore case. */
export function checkNewName(name: string, taken: readonly string[], option: string): void {
  const { error } = nameSchema.safeParse(name);
  if (error !== undefined) {
    throw invalid(
      `${option}: ${JSON.stringify(name)} is no valid name. Use ${describeIssues(error)}, and begin with a letter or digit.`,
    );
  }
  const clash = taken.find((other) => other.toLowerCase() === name.toLowerCase());
  if (clash === undefined) return;
  const how = clash === name ? "is taken" : `differs only in case from ${clash}`;
  throw invalid(`${option}: the name ${name} ${how}. Choose another one.`);
}
