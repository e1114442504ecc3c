/**
 * setup: the folders that `sherd init` writes, one for each host, one for each client, and one for the operator.
 *
 * Invariants
 * - The operator's folder appears whole or not at all, and all other folders can be derived from it. So an interrupted
 *   operation can be repeated.
 * - Only a rotation replaces a key or a password, and records the new secret first.
 * - Only the owner can read any file or folder, whatever the umask.
 *
 * It connects to nothing, and changes no host. The script `deploy/init/install` installs a folder.
 */
export { adoptedRules, endAdoption, type Findings, interruptedAdoption, recordAdoption } from "./adoption.ts";
export { isBucket, parseBackupLocation } from "./backup-location.ts";
export {
  beginCaRotation,
  type CaRound,
  caDigestOf,
  caRoundOf,
  endCaRotation,
  nodeExpiryOf,
  recordCaRound,
} from "./ca-rotation.ts";
export { shellWord } from "./env-file.ts";
export { recordRemoval, recordReplacement, withHostAt, withoutHost } from "./host-changes.ts";
export { archiversOf, hostsOf } from "./host-roles.ts";
export { parseHosts } from "./hosts.ts";
export { type InstalledHost, readInstalledHost } from "./installed-host.ts";
export { type ClusterFacts, type Mismatch, mismatchOf } from "./mismatch.ts";
export { CA, OPERATOR, PROXY_USER } from "./names.ts";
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
export { checkOperator, operatorRules, operatorsOf, recordOperator } from "./operators.ts";
export {
  endRotation,
  handOutPassword,
  isHandedOut,
  isRotating,
  nextPassword,
  recordNewPassword,
  usersOf,
} from "./password-rotation.ts";
export { seededUsers } from "./stale-passwords.ts";
export { addStamp, hasStamp } from "./stamps.ts";
export { isUncreated, recordCreated, recordUncreated } from "./uncreated-clients.ts";
export { hashOf } from "./users.ts";
