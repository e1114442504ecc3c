import type { UserInfo } from "../core/replication/cluster/index.ts";

/**
 * `sherd setup` keeps the stamp of its last change as the password hash of this user, which is off.
 */
export const STAMP_USER = "sherd:setup";

/** Every cluster of `sherd init` begins with these users, so they identify one that has no stamp yet. */
export const SERVICE_USERS = { operator: "operator", backup: "backup", proxy: "proxy" } as const;

export const isClusterOfInit = (names: readonly string[]): boolean =>
  names.includes(STAMP_USER) || Object.values(SERVICE_USERS).every((name) => names.includes(name));

/** The ACL files of such a cluster's nodes may be of any age, so they only provide the users of a new cluster. */
export const isChangedBySetup = (users: readonly UserInfo[]): boolean => users.some(({ name }) => name === STAMP_USER);
