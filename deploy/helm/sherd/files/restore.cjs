// Waits for the new cluster, and runs `sherd restore` with this script's arguments.
const { spawn } = require("node:child_process");
const { once } = require("node:events");
const { setTimeout: sleep } = require("node:timers/promises");
const { Connection, hashOf, main, Unreachable } = require("./sherd.cjs");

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
        if (!(await connection.signIn(SHERD_PASSWORD))) throw new Error("The cluster does not accept the password.");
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

/** Replaces a lost connection at once, because the password may stop working when the restore ends with the users. */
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
  if (!(SHERD_PASSWORD && args.includes("--users"))) return run("restore", ...args);
  // The restored default user has its old password. An open connection stays signed in, and adds that of the Secret.
  await ping();
  const restore = run("restore", ...args);
  await staySignedInDuring(restore);
  const failure = await signedIn((open) => open.changeUser(`#${hashOf(SHERD_PASSWORD)}`)).catch((error) => error);
  connection?.close();
  await restore;
  if (failure === undefined) return;
  throw new Error(`The data has been restored, but the password of auth.existingSecret has not been added. ${failure.message}
Delete this Job, and end the restore with auth.previousSecret set to a Secret that has the restored password.`);
});
