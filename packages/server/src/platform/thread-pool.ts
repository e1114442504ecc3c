/** Divides libuv's thread pool, which the whole process shares, so that cold reads leave threads for the WAL. */
import { env } from "node:process";
import { getEnvironmentData, setEnvironmentData } from "node:worker_threads";
import { systemFileText } from "./system-file.ts";

const DEFAULT_THREADS = 4;
/** Half of the pool, up to this many threads, is never used for cold reads. */
const RESERVED_THREADS_MAX = 16;
/** At 1 ms for each, this many concurrent reads exceed the operations per second of most network disks. */
const CONCURRENT_READS_MAX = 32;

/** Worker threads inherit the pool's description under this key. */
const KEY = "sherd thread pool";
/** `bin/environment.cjs` records under this key whether the pool had started before its size was set. */
const STARTED_EARLY_KEY = "sherd thread pool started early";
const INITIAL_ENVIRONMENT = "/proc/self/environ";

interface Pool {
  readonly threads: number;
  /** One counter: the nodes that run in this process. */
  readonly nodes: Int32Array;
}

/** libuv starts one thread if the setting is no number. */
const threadsFor = (setting: string | undefined): number =>
  setting === undefined ? DEFAULT_THREADS : Math.max(1, Number.parseInt(setting, 10) || 1);

const WANTED_THREADS = threadsFor(env["UV_THREADPOOL_SIZE"]);
const OWN_PROCESS: Pool = {
  threads: getEnvironmentData(STARTED_EARLY_KEY) === true ? certainThreads() : WANTED_THREADS,
  nodes: Int32Array.of(1),
};
const sharedPool = (): Pool | undefined => getEnvironmentData(KEY) as Pool | undefined;

/** Returns how many cold reads one node may have in flight now. It can be 0. */
export function concurrentReadsMax(): number {
  const { threads, nodes } = sharedPool() ?? OWN_PROCESS;
  const spare = threads - Math.min(RESERVED_THREADS_MAX, Math.ceil(threads / 2));
  return Math.min(CONCURRENT_READS_MAX, Math.floor(spare / Math.max(1, Atomics.load(nodes, 0))));
}

export function threadPoolWarning(): string | undefined {
  if (OWN_PROCESS.threads >= WANTED_THREADS) return undefined;
  return `a preloaded module has started the thread pool with only ${OWN_PROCESS.threads} of ${WANTED_THREADS} threads, which slows the disk down; set UV_THREADPOOL_SIZE=${WANTED_THREADS} in the node's environment`;
}

/** Call this before an embedded node's thread starts, and call its result when that thread has exited. */
export function joinThreadPool(): () => void {
  const pool = sharedPool() ?? { threads: certainThreads(), nodes: new Int32Array(new SharedArrayBuffer(4)) };
  setEnvironmentData(KEY, pool);
  Atomics.add(pool.nodes, 0, 1);
  return () => void Atomics.sub(pool.nodes, 0, 1);
}

/** A program that raises the setting by itself usually does so too late, after libuv has sized the pool. */
function certainThreads(): number {
  const initial = systemFileText(INITIAL_ENVIRONMENT).split("\0");
  const setting = initial.find((variable) => variable.startsWith("UV_THREADPOOL_SIZE="))?.split("=")[1];
  return Math.min(threadsFor(setting), WANTED_THREADS);
}
