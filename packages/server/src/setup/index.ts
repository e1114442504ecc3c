/**
 * setup: the folders that `sherd init` writes, one for each host, one for each client, and one for the operator.
 *
 * Invariants
 * - The operator's folder appears whole or not at all, and all other folders can be derived from it. So an interrupted
 *   operation can be repeated.
 * - A key or a password is never replaced. A renewed certificate therefore always matches its key.
 * - Only the owner can read any file or folder, whatever the umask.
 *
 * It connects to nothing, and changes no host. The script `deploy/init/install` installs a folder.
 */
export { isBucket, parseBackupLocation } from "./backup-location.ts";
export { shellWord } from "./env-file.ts";
export { recordRemoval, recordReplacement, withHostAt, withoutHost } from "./host-changes.ts";
export { archiversOf, hostsOf } from "./host-roles.ts";
export { parseHosts } from "./hosts.ts";
export { OPERATOR } from "./names.ts";
export {
  addClient,
  addHost,
  type Context,
  createSetup,
  derive,
  type Outcome,
  renewSetup,
  writing,
} from "./operations.ts";
export { urlOf } from "./operator-env.ts";
export { operatorPath, passwordOf, readRecord, recordCluster, type Setup } from "./operator-record.ts";
export { addStamp, hasStamp } from "./stamps.ts";
