// Makes `nohup` work. It starts a program with SIGHUP ignored, but Node resets that before any script runs. What remains
// to be seen is that nohup has taken the standard streams off the terminal. Such a process ignores SIGHUP, as Valkey does.
const { closeSync, openSync } = require("node:fs");
const { isatty } = require("node:tty");
const { setEnvironmentData } = require("node:worker_threads");

const terminals = [0, 1, 2].filter((descriptor) => isatty(descriptor));
// The nohup of macOS and the BSDs leaves the standard input as it is.
const isDetached = terminals.every((descriptor) => descriptor === 0 && process.platform !== "linux");

if (isDetached) process.on("SIGHUP", () => {});
// daemon/stop-signals.ts reads this.
setEnvironmentData("sherd is detached from the terminal", isDetached);

// At its exit, Node restores the settings of a terminal, and some versions abort if that terminal is gone. They skip a
// descriptor that refers to another file by then.
process.on("exit", () => {
  for (const descriptor of terminals.filter((one) => !isatty(one))) {
    closeSync(descriptor);
    openSync(require("node:os").devNull, "r+");
  }
});
