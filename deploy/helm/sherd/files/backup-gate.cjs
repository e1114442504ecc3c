// Keeps a cluster from writing to a destination while its restore is unfinished, or while it is new and the destination has
// the backups of a lost one. Its state would otherwise become the newest backup, which a restore chooses.
// The arguments are the destination, and optionally --wait.
const { readFileSync } = require("node:fs");
const { setTimeout: sleep } = require("node:timers/promises");
const { Connection, main, mounted, report, Unreachable } = require("./sherd.cjs");

/** Each look lists the destination, which costs requests to object storage. */
const HELD_POLL_MS = 15_000;
const UNREACHABLE_POLL_MS = 2_000;

class Held extends Error {}

const readConfig = (name) => JSON.parse(readFileSync(mounted(`etc/sherd/${name}`), "utf8"));

/** Argo CD without pruning and `kubectl apply` leave the backups running while restore.from is set. */
async function isHeldByRestore(connection) {
  const { restores, acceptsUnfinished } = readConfig("release.json");
  return restores || (!acceptsUnfinished && (await connection.hasUnfinishedRestore()));
}

async function check(destination) {
  const connection = new Connection();
  try {
    const { SHERD_PASSWORD } = process.env;
    if (SHERD_PASSWORD && !(await connection.signIn(SHERD_PASSWORD))) {
      throw new Error("The cluster does not accept the password of auth.existingSecret (docs/run/kubernetes.md).");
    }
    if (await isHeldByRestore(connection)) {
      throw new Held(`Nothing is written to ${destination}, because a restore is running or has not succeeded.
Repeat and end it, or give it up with restore.acceptUnfinished (docs/run/kubernetes.md#restoring).`);
    }
    if (readConfig("release.json").done && (await connection.hasKeys())) return;
    // A cluster remembers that it has been backed up or archived. Its id cannot tell, because values may reuse one.
    const { timelines, backups } = report(["restore", destination, "--list"]);
    const lacksBackups = backups.length > 0 && !(await connection.hasBeenBackedUp());
    const lacksArchive = timelines.length > 0 && report(["status"]).restorableToMs === undefined;
    if (!lacksBackups && !lacksArchive) return;
    throw new Held(`Nothing is written to ${destination}, because it has backups that this cluster has not made.
To restore them, set restore.from (docs/run/kubernetes.md#restoring).
Backups begin once the cluster has keys and bootstrap.done is set. They then become the newest ones.`);
  } finally {
    connection.close();
  }
}

/** Returns when the cluster may write to the destination. Until then it waits, or throws if `waits` is false. */
async function passGate(destination, waits) {
  for (let printed; ; ) {
    try {
      return await check(destination);
    } catch (error) {
      if (!waits || !(error instanceof Held || error instanceof Unreachable)) throw error;
      if (error.message !== printed) console.error(error.message);
      printed = error.message;
      await sleep(error instanceof Held ? HELD_POLL_MS : UNREACHABLE_POLL_MS);
    }
  }
}

if (require.main === module) main(() => passGate(process.argv[2], process.argv[3] === "--wait"));

module.exports = { isHeldByRestore, passGate };
