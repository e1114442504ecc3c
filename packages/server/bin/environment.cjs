// Prepares the environment of the `sherd` command, before libuv, a library or a child process reads it.
const { access, readdirSync } = require("node:fs");
const { setEnvironmentData } = require("node:worker_threads");

// Compose passes an unset variable on as an empty one, and a file with Windows line endings leaves a carriage return.
for (const [name, text] of Object.entries(process.env)) {
  if (/^(SHERD|UV|AWS)_/.test(name) && /^[\r\n]*$/.test(text)) delete process.env[name];
}

// With the default of four threads, WAL writes would queue behind other file operations. Reads from a slow disk
// take up to 32 threads.
process.env.UV_THREADPOOL_SIZE ??= "48";

/** Returns undefined if the system has no /proc, or denies access to it. */
function countThreads() {
  try {
    return readdirSync("/proc/self/task").length;
  } catch {
    return undefined;
  }
}

/** libuv sizes its pool at the first use, which may have been a preloaded module, as with `--import`. */
function hasPoolStarted() {
  const before = countThreads();
  if (before === undefined) {
    const flags = [...process.execArgv, process.env.NODE_OPTIONS].join(" ");
    return /(^|\s)(-r|--require|--import|--(experimental-)?loader)\b/.test(flags);
  }
  access(__filename, () => {});
  return countThreads() - before < Number.parseInt(process.env.UV_THREADPOOL_SIZE, 10) / 2;
}

// platform/thread-pool.ts reads this in every thread.
setEnvironmentData("sherd thread pool started early", hasPoolStarted());
