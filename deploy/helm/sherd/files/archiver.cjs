// Runs `sherd backup DESTINATION --follow` with this script's arguments. That command would go on to archive an empty
// cluster that has replaced a lost one. So it is stopped while the Service reaches no node or a restore
// is unfinished, and passes the gate again.
const { spawn } = require("node:child_process");
const { once } = require("node:events");
const { setTimeout: sleep } = require("node:timers/promises");
const { isHeldByRestore, passGate } = require("./backup-gate.cjs");
const { ARCHIVER_POLL_MS, Connection, main, Unreachable } = require("./sherd.cjs");

/** Pods that replace all nodes need longer than this many polls to start, and a single failure may be that of one pod. */
const FAILURES_MAX = 3;

const args = process.argv.slice(2);

/** Returns the reason for which the archiver must stop, once there is one. */
async function untilUnsafe() {
  const { SHERD_PASSWORD } = process.env;
  for (let failures = 0; failures < FAILURES_MAX; await sleep(ARCHIVER_POLL_MS)) {
    const connection = new Connection();
    try {
      // The archiver itself reports a wrong password.
      const isSignedIn = !SHERD_PASSWORD || (await connection.signIn(SHERD_PASSWORD));
      if (isSignedIn && (await isHeldByRestore(connection))) return "A restore has begun";
      failures = 0;
    } catch (error) {
      if (!(error instanceof Unreachable)) throw error;
      failures += 1;
    } finally {
      connection.close();
    }
  }
  return "The Service reaches no node";
}

main(async () => {
  let child;
  process.removeAllListeners("SIGTERM").on("SIGTERM", () => (child === undefined ? process.exit(0) : child.kill()));
  for (;;) {
    await passGate(args[0], true);
    child = spawn("sherd", ["backup", ...args], { stdio: "inherit" });
    child.on("exit", (code) => process.exit(code ?? 1));
    console.error(`${await untilUnsafe()}, so the archiver is stopped for now.`);
    // A graceful stop would keep looking for the cluster. The archive is consistent after any kill.
    child.removeAllListeners("exit").kill("SIGKILL");
    await once(child, "exit");
    child = undefined;
  }
});
