import { mayAnyoneRun } from "../../core/execution/acl/index.ts";
import type { UserInfo } from "../../core/replication/cluster/index.ts";
import { savedUsersOf, type UserSettings, usersOfSettings } from "../users.ts";

/**
 * True if the settings give nodes a password, or if the node in one of these directories has learned of one. Users that
 * cannot be read count as a password.
 */
export function hasPasswordOnHost(settings: UserSettings, directories: readonly string[]): boolean {
  const needsPassword = (users: readonly UserInfo[] = []): boolean => !mayAnyoneRun("cluster|join-token", users, []);
  try {
    return needsPassword(usersOfSettings(settings, () => {})) || directories.map(savedUsersOf).some(needsPassword);
  } catch {
    return true;
  }
}
