/** The types of Node 20 lack this function. */
type Replaceable = NodeJS.Process & { execve?(file: string, args: string[], env: object): never };

/**
 * Ends the first process of a container without waiting for its threads. Linux ignores a signal that such a process
 * sends to itself, even SIGKILL. Replacing the program kills the threads as SIGKILL would, and `false` exits with 1.
 */
export function endAsInit(): never {
  try {
    (process as Replaceable).execve?.("/bin/false", ["false"], {});
  } finally {
    // Node before 22.15 has no `execve`. An abort ends in a fault, which cannot be ignored, but it may dump core.
    process.abort();
  }
}
