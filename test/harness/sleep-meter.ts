import { existsSync, readdirSync, readFileSync } from "node:fs";

/**
 * Measures how long a process and its children all sleep, by sampling the states of their threads in Linux's /proc. A
 * thread that runs, waits for a CPU or waits for a disk is awake, so a slow or busy host adds nothing to the result,
 * and a wait for a timer does. Without /proc the result is 0.
 */
export class SleepMeter {
  asleepMs = 0;
  readonly #root: string;
  /** For each process seen so far, whether it is the root or one of its children. */
  readonly #belongs = new Map<string, boolean>();
  #sampledMs = performance.now();

  constructor(pid: number) {
    this.#root = `${pid}`;
    this.#belongs.set(this.#root, true);
  }

  /** The caller must sample every few tens of milliseconds. */
  sample(): void {
    if (!existsSync("/proc/self/task")) return;
    const nowMs = performance.now();
    if (!this.#processes().some(isAwake)) this.asleepMs += nowMs - this.#sampledMs;
    this.#sampledMs = nowMs;
  }

  #processes(): string[] {
    const pids = readdirSync("/proc").filter((name) => /^\d+$/.test(name));
    for (const pid of pids) {
      if (!this.#belongs.has(pid)) this.#belongs.set(pid, statOf(`/proc/${pid}`)[1] === this.#root);
    }
    return pids.filter((pid) => this.#belongs.get(pid));
  }
}

function isAwake(pid: string): boolean {
  const threads = unlessExited(() => readdirSync(`/proc/${pid}/task`));
  return threads.some((thread) => ["R", "D"].includes(statOf(`/proc/${pid}/task/${thread}`)[0] ?? ""));
}

/** Returns the fields that follow the program's name: the state, the parent's id, and so on. */
function statOf(directory: string): string[] {
  return unlessExited(() => {
    const text = readFileSync(`${directory}/stat`, "utf8");
    return text.slice(text.lastIndexOf(") ") + 2).split(" ");
  });
}

/** A process or thread may exit between two reads. */
function unlessExited(read: () => string[]): string[] {
  try {
    return read();
  } catch (error) {
    if (["ENOENT", "ESRCH"].includes((error as NodeJS.ErrnoException).code ?? "")) return [];
    throw error;
  }
}
