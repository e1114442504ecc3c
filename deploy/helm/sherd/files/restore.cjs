// Waits for the new cluster, and runs `sherd restore` with this script's arguments. The cluster is marked until that has succeeded.
const { spawn } = require("node:child_process");
const { once } = require("node:events");
const { setTimeout: sleep } = require("node:timers/promises");
const { ARCHIVER_POLL_MS, Connection, main, RESTORE_MARKER, Unreachable } = require("./sherd.cjs");

/** The pods may have to wait for new hosts and volumes. This is the longest wait that `sherd wait` allows. */
const READY_S_MAX = 86_400;

/** The Service gets a pod only after its readiness probe has passed, which takes seconds. */
const SERVICE_MS_MAX = 120_000;
const SERVICE_POLL_MS = 1_000;

const { SHERD_PASSWORD } = process.env;
let connection;

/** Calls `action` with a connection that is signed in, and repeats it with a new one if a node has gone away. */
async function signedIn(action) {
  const deadlineMs = performance.now() + SERVICE_MS_MAX;
  for (;;) {
    try {
      if (connection === undefined) {
        connection = new Connection();
        if (SHERD_PASSWORD && !(await connection.signIn(SHERD_PASSWORD)))
          throw new Error("The cluster does not accept the password.");
      }
      return await action(connection);
    } catch (error) {
      connection?.close();
      connection = undefined;
      if (!(error instanceof Unreachable) || performance.now() > deadlineMs) throw error;
      await sleep(SERVICE_POLL_MS);
    }
  }
}

const ping = () => signedIn((open) => open.call("PING"));

/** Replaces a lost connection at once, because the restore ends with the users, and may turn the default user off. */
async function staySignedInDuring(work) {
  const ended = Promise.allSettled([work]);
  while (!(await Promise.race([ended, sleep(SERVICE_POLL_MS)]))) {
    await ping().catch((error) => console.error(error.message));
  }
}

async function run(...args) {
  const child = spawn("sherd", args, { stdio: "inherit" });
  const [code, signal] = await once(child, "exit");
  if (code !== 0) throw new Error(`sherd ${args[0]} has ended with ${signal ?? `exit code ${code}`}.`);
}

main(async () => {
  await run("wait", "--ready", `--timeout=${READY_S_MAX}`);
  const args = process.argv.slice(2);
  const change = (...words) => signedIn((open) => open.change(...words));
  await change("ACL", "SETUSER", RESTORE_MARKER, "off");
  // An archiver that still runs must see the marker before the first key.
  await sleep(3 * ARCHIVER_POLL_MS);
  const restore = run("restore", ...args);
  await staySignedInDuring(restore);
  await restore;
  try {
    // All data is now that of a backup. The check tells by this record that the Job has run.
    await change("SHERD.LASTBACKUP", "NOW");
    await change("ACL", "DELUSER", RESTORE_MARKER);
  } catch (error) {
    throw new Error(`The data has been restored, but the cluster has not recorded that. ${error.message}
End the restore with restore.acceptUnfinished=true.`);
  }
  connection.close();
});
