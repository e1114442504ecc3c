/** The ACL users of a setup, and their passwords. */
import { createHash, randomBytes } from "node:crypto";
import { ADDS_EVENTS } from "../core/execution/acl/index.ts";
import { BACKUP_USER, OPERATOR, PROXY_USER } from "./names.ts";

/** The unit for nightly backups logs in as the archiver's user too. */
const DATED_BACKUP_RULES = "+cluster|slots +sherd.snapshot +sherd.lastbackup +sherd.scripts +function|list";

const RULES: ReadonlyMap<string, string> = new Map([
  [OPERATOR, "~* &* +@all"],
  [BACKUP_USER, `%R~* resetchannels -@all +ping +sherd.archive +acl|list ${DATED_BACKUP_RULES}`],
  // A proxy's clients log in as themselves. With a write command, but no keys, it can cancel their writes in doubt.
  [PROXY_USER, "resetchannels -@all +pexpireat"],
]);

/**
 * Libraries need much of `@dangerous`: most send INFO, and Django's cache also KEYS and FLUSHDB. Of `@admin`, a client
 * gets four commands that only read, such as CLIENT LIST for BullMQ's `getWorkers`. Spring Session turns keyspace
 * notifications on. All databases share the functions, so a client cannot remove them all.
 */
const CLIENT_RULES = `+@all -@admin -flushall -swapdb -migrate -function|flush -function|restore +client|list +config|get +role +module|list ${ADDS_EVENTS}`;
/** A replaced function runs with its caller's permissions, so only the clients of database 0 may change functions. */
const NO_FUNCTION_CHANGES = "-function|load -function|delete";

/** Returns 256 random bits as hex digits, which need no quoting in a URL or a shell. */
export const newPassword = (): string => randomBytes(32).toString("hex");

export const hashOf = (password: string): string => createHash("sha256").update(password).digest("hex");

/** Returns the user's line of an ACL file, which has only the hash of the password. `database` confines a client. */
export function aclLine(user: string, password: string, database?: number): string {
  const clientRules = `~* &* ${database === undefined ? "" : `db=${database} `}${CLIENT_RULES}`;
  const ownRules = (database ?? 0) === 0 ? clientRules : `${clientRules} ${NO_FUNCTION_CHANGES}`;
  return `user ${user} on #${hashOf(password)} ${RULES.get(user) ?? ownRules}\n`;
}

export const NO_DEFAULT_USER = "user default off resetchannels -@all\n";
