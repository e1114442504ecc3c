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

async function signedIn(password) {
  const deadlineMs = performance.now() + SERVICE_MS_MAX;
  for (;;) {
    const connection = new Connection();
    try {
      await connection.must("AUTH", "default", password);
      return connection;
    } catch (error) {
      if (!(error instanceof Unreachable) || performance.now() > deadlineMs) throw error;
      await sleep(SERVICE_POLL_MS);
    }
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
  const { SHERD_PASSWORD } = process.env;
  if (!(SHERD_PASSWORD && args.includes("--users"))) return run("restore", ...args);
  // The restored default user has its old password. An open connection stays signed in, and adds that of the Secret.
  const connection = await signedIn(SHERD_PASSWORD);
  try {
    await run("restore", ...args);
  } finally {
    await connection.changeUser(`#${hashOf(SHERD_PASSWORD)}`).finally(() => connection.close());
  }
});
