// Prepares the environment of the `sherd` command, before libuv, a library or a child process reads it.
const { access, existsSync, readdirSync } = require("node:fs");
const { setEnvironmentData } = require("node:worker_threads");

// Compose passes an unset variable on as an empty one, and a file with Windows line endings leaves a carriage return.
for (const [name, text] of Object.entries(process.env)) {
  if (/^(SHERD|UV|AWS)_/.test(name) && /^[\r\n]*$/.test(text)) delete process.env[name];
}

// With the default of four threads, WAL writes would queue behind other file operations. Reads from a slow disk
// take up to 32 threads.
process.env.UV_THREADPOOL_SIZE ??= "48";

const THREADS = "/proc/self/task";

/** libuv sizes its pool at the first use, which may have been a preloaded module, as with `--import`. */
function hasPoolStarted() {
  if (!existsSync(THREADS)) {
    const flags = [...process.execArgv, process.env.NODE_OPTIONS].join(" ");
    return /(^|\s)(-r|--require|--import|--(experimental-)?loader)\b/.test(flags);
  }
  const before = readdirSync(THREADS).length;
  access(__filename, () => {});
  return readdirSync(THREADS).length - before < Number.parseInt(process.env.UV_THREADPOOL_SIZE, 10) / 2;
}

// platform/thread-pool.ts reads this in every thread.
setEnvironmentData("sherd thread pool started early", hasPoolStarted());
