// Makes the cluster accept the password of auth.existingSecret, and reject that of auth.revokedSecret.
const { randomUUID } = require("node:crypto");
const { Connection, hashOf, Unreachable } = require("./sherd.cjs");

const { SHERD_PASSWORD: current, PREVIOUS_PASSWORD: previous, REVOKED_PASSWORD: revoked } = process.env;

/** The arguments are the `release.json` of the present and of the next revision. */
async function rotatePassword(live, target) {
  if (current === undefined) return;
  const { secret, key, previousSecret, revokedSecret } = target.auth;
  const before = live.auth.secret ? live.auth : { secret, key, previousSecret: "", revokedSecret: "" };
  const isChanged = Object.keys(before).some((field) => target.auth[field] && before[field] !== target.auth[field]);
  if (revoked === current)
    throw new Error(`${revokedSecret} has the same password as ${secret}, so it cannot be revoked.`);
  if (revokedSecret && revoked === undefined && revokedSecret !== before.revokedSecret) {
    throw new Error(`The Secret ${revokedSecret} of auth.revokedSecret does not exist, or lacks the key ${key}.`);
  }
  const connection = new Connection();
  try {
    if (!(await connection.signIn(current))) {
      if (previous !== undefined && (await connection.signIn(previous))) {
        await connection.changeUser(`#${hashOf(current)}`);
      } else if (isChanged || target.backsUp) {
        throw new Error(`The cluster does not accept the password in ${secret}${previousSecret ? `, nor one in ${previousSecret}` : ""}, so backups would fail.
Upgrade with auth.previousSecret set to a Secret that has a working password. The cluster then accepts both.`);
      } else return;
    } else if (!live.auth.secret && (await connection.signIn(randomUUID())) && (await connection.hasStoredUsers())) {
      // The cluster has had no password, and the pods would ignore the one that they now get.
      await connection.changeUser(`#${hashOf(current)}`);
    }
    if (revoked !== undefined && (await connection.signIn(revoked))) {
      // Removing an absent password is an error. Adding it in the same command makes the change idempotent.
      await connection.changeUser(`#${hashOf(revoked)}`, `!${hashOf(revoked)}`);
    }
  } catch (error) {
    if (!(error instanceof Unreachable)) throw error;
    if (isChanged)
      throw new Error(`${error.message}\nChange the values of auth when it does, and not together with TLS.`);
    // The upgrade may be the one that repairs the cluster.
    console.log(`${error.message} The password has not been checked.`);
  } finally {
    connection.close();
  }
}

module.exports = { rotatePassword };
