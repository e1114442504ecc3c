// Runs `sherd backup DESTINATION --follow` with this script's arguments. That command would go on to archive an empty
// cluster that has replaced a lost one. So it is stopped while the Service reaches no node, and passes the gate again.
const { spawn } = require("node:child_process");
const { once } = require("node:events");
const { setTimeout: sleep } = require("node:timers/promises");
const { passGate } = require("./backup-gate.cjs");
const { Connection, main, Unreachable } = require("./sherd.cjs");

/** Pods that replace all nodes need longer than this to start, and a single failure may be that of one pod. */
const PING_MS = 1_000;
const FAILURES_MAX = 3;

const args = process.argv.slice(2);

/** Any reply counts, also NOAUTH. */
async function isAnswering() {
  const connection = new Connection();
  try {
    await connection.call("PING");
    return true;
  } catch (error) {
    if (error instanceof Unreachable) return false;
    throw error;
  } finally {
    connection.close();
  }
}

main(async () => {
  let child;
  process.removeAllListeners("SIGTERM").on("SIGTERM", () => (child === undefined ? process.exit(0) : child.kill()));
  for (;;) {
    await passGate(args[0], true);
    child = spawn("sherd", ["backup", ...args], { stdio: "inherit" });
    child.on("exit", (code) => process.exit(code ?? 1));
    for (let failures = 0; failures < FAILURES_MAX; await sleep(PING_MS)) {
      failures = (await isAnswering()) ? 0 : failures + 1;
    }
    console.error("The Service reaches no node, so the archiver is stopped until it does.");
    // A graceful stop would keep looking for the cluster. The archive is consistent after any kill.
    child.removeAllListeners("exit").kill("SIGKILL");
    await once(child, "exit");
    child = undefined;
  }
});
