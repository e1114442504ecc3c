const { accessSync, constants } = require("node:fs");

// The settings with which glibc gives freed memory back. By default it raises its thresholds up to 32 and 64 MiB as a
// program frees large buffers, and then keeps the memory of evicted rows and of V8's compilers for ever.
const ALLOCATOR_SETTINGS = {
  // A block of the row cache has this size.
  MALLOC_MMAP_THRESHOLD_: "262144",
  MALLOC_TRIM_THRESHOLD_: "2097152",
  // Each thread would otherwise get a heap of its own, whose free memory no other thread can use.
  MALLOC_ARENA_MAX: "2",
  // Linux allows a process 65,530 mappings by default, and V8 needs some of them.
  MALLOC_MMAP_MAX_: "16384",
};

/** Marks the second process. glibc removes the settings themselves from a program that has a file capability. */
const REPLACED = "SHERD_PROCESS_REPLACED";

/**
 * glibc reads the settings only when a program starts. They are therefore passed on to child processes, and `sherd node`
 * replaces itself once with a process that has them. A threshold that the operator has set is left as it is.
 */
function configureAllocator() {
  const isReplaced = process.env[REPLACED] !== undefined;
  delete process.env[REPLACED];
  if (isReplaced || process.platform !== "linux" || process.env.MALLOC_MMAP_THRESHOLD_ !== undefined) return;
  Object.assign(process.env, { ...ALLOCATOR_SETTINGS, ...process.env });
  if (process.argv[2] !== "node" || process.execve === undefined || usesInheritedDescriptors()) return;
  const args = [process.argv0, ...process.execArgv, ...process.argv.slice(1)];
  try {
    // Some versions of Node abort if the system call fails.
    accessSync(process.execPath, constants.X_OK);
    process.execve(process.execPath, args, { ...process.env, [REPLACED]: "1" });
  } catch {
    // The node also runs without the settings, and platform/memory.ts sees that it lacks them.
  }
}

/** The new program would get only the standard streams. */
const usesInheritedDescriptors = () =>
  process.channel !== undefined ||
  [...process.argv, ...Object.values(process.env)].some((text) => /\/(dev|proc\/self)\/fd\//.test(text));

module.exports = { ALLOCATOR_SETTINGS, configureAllocator };
