import { randomBytes, randomInt } from "node:crypto";
import { closeSync, mkdirSync, openSync, readdirSync, readlinkSync, realpathSync, unlinkSync } from "node:fs";
import { connect, createServer, type Server } from "node:net";
import { join } from "node:path";
import { SherdError } from "../../core/base/index.ts";
import { isMissing, type SystemError } from "./errors.ts";
import { type LockDirectory, type LockSockets, platformSockets } from "./lock-sockets.ts";

const LOCK_DIRECTORY = "lock";
const SOCKET_NAME = /^(\d+)-[0-9a-f]{16}\.sock$/;
/**
 * Processes that start at the same time see each other, back off for a random time and retry. A process that holds the
 * lock never backs off, so all attempts of the others fail.
 */
const ATTEMPTS_MAX = 8;
const BACK_OFF_MS_MAX = 80;
/**
 * The backoff can also grow to this multiple of an attempt's duration. On a busy host the attempts are slow, and would
 * otherwise collide every time.
 */
const BACK_OFF_FACTOR = 8;

/** A lock that is held until it is released or until the process exits for any reason. */
export interface DirectoryLock {
  release(): Promise<void>;
}

/**
 * Locks a data directory for this process.
 *
 * Each process first listens on its own socket in the directory, under a unique name, and then checks whether any other
 * socket there is live. Of two processes, at least one checks after the other has started listening, so they can never
 * both get the lock. A dead socket refuses connections and is deleted, which is safe because names are never reused.
 *
 * Sockets are used because Node has no `flock`, and because the kernel closes them only when the last thread of a
 * process is gone. A killed process with a thread that is still writing to the log thus keeps its lock until that write
 * ends. Unlike a pid file, a socket also works across containers that share a volume. It does not work across hosts, so
 * hosts must not share a directory over a network file system. `lock-sockets.ts` has the platform-specific parts.
 *
 * @throws SherdError SHERD_DATA_IN_USE
 */
export async function lockDirectory(root: string, sockets: LockSockets = platformSockets): Promise<DirectoryLock> {
  const directory = join(root, LOCK_DIRECTORY);
  mkdirSync(directory, { recursive: true });
  for (let attempt = 1; ; attempt += 1) {
    const beganMs = performance.now();
    const socket = await announce(directory, sockets);
    const other = await socket.findLiveOther();
    if (other === undefined) return socket;
    await socket.release();
    if (attempt === ATTEMPTS_MAX) throw new SherdError("SHERD_DATA_IN_USE", `Process ${other} uses ${root}.`);
    const attemptMs = Math.ceil(performance.now() - beganMs);
    const backOffMs = randomInt(Math.max(BACK_OFF_MS_MAX, BACK_OFF_FACTOR * attemptMs));
    await new Promise((resolve) => setTimeout(resolve, backOffMs));
  }
}

/** Returns the id of the process that holds the directory's lock. */
export const lockHolder = (root: string, sockets: LockSockets = platformSockets): Promise<number | undefined> =>
  findHolder(root, sockets, async (address, pid) => ((await isListenedOn(address)) ? pid : undefined));

export interface LockHolder {
  /** The id in the holder's own pid namespace. `usesDirectory` tells whether it is valid in this namespace. */
  readonly pid: number;
  /** True if the holder's event loop responds. */
  readonly responds: boolean;
}

/** Returns the lock holder, and whether it accepted a connection in time. A stopped or hung process does not. */
export const probeLockHolder = (root: string, withinMs: number): Promise<LockHolder | undefined> =>
  findHolder(root, platformSockets, async (address, pid) => {
    const answer = await probe(address, withinMs);
    return answer === "refused" ? undefined : { pid, responds: answer === "accepted" };
  });

/**
 * Returns whether process `pid` has the lock directory open, as the holder does. Check this before sending a signal,
 * because a pid from another container names a different process here. Always true outside Linux, where the information
 * is unavailable and such containers do not exist.
 */
export function usesDirectory(pid: number, root: string): boolean {
  if (process.platform !== "linux") return true;
  const descriptors = `/proc/${pid}/fd`;
  try {
    const wanted = realpathSync(join(root, LOCK_DIRECTORY));
    return readdirSync(descriptors).some((name) => linkOf(join(descriptors, name)) === wanted);
  } catch (error) {
    if (isMissing(error) || (error as SystemError).code === "EACCES") return false;
    throw error;
  }
}

/** Returns undefined if the descriptor was closed in the meantime. */
function linkOf(path: string): string | undefined {
  try {
    return readlinkSync(path);
  } catch (error) {
    if (isMissing(error)) return undefined;
    throw error;
  }
}

/** Probes each socket in the lock directory, and returns the first result that is not undefined. */
async function findHolder<T>(
  root: string,
  sockets: LockSockets,
  holderAt: (address: string, pid: number) => Promise<T | undefined>,
): Promise<T | undefined> {
  const directory = join(root, LOCK_DIRECTORY);
  let names: string[];
  let place: LockDirectory;
  try {
    names = readdirSync(directory);
    place = openLockDirectory(directory, sockets);
  } catch (error) {
    if (isMissing(error)) return undefined;
    throw error;
  }
  try {
    for (const name of names) {
      const pid = SOCKET_NAME.exec(name)?.[1];
      if (pid === undefined) continue;
      const holder = await sockets.withAddress(place, name, (address) => holderAt(address, Number(pid)));
      if (holder !== undefined) return holder;
    }
    return undefined;
  } finally {
    closeLockDirectory(place);
  }
}

function openLockDirectory(directory: string, { needsDescriptor }: LockSockets): LockDirectory {
  return { directory, descriptor: needsDescriptor ? openSync(directory, "r") : undefined };
}

function closeLockDirectory({ descriptor }: LockDirectory): void {
  if (descriptor !== undefined) closeSync(descriptor);
}

/** This process's listening socket in the lock directory. */
class LockSocket implements DirectoryLock {
  readonly #place: LockDirectory;
  readonly #sockets: LockSockets;
  readonly #name: string = `${process.pid}-${randomBytes(8).toString("hex")}.sock`;
  readonly #server: Server;

  constructor(directory: string, sockets: LockSockets) {
    this.#place = openLockDirectory(directory, sockets);
    this.#sockets = sockets;
    // A connection is only a liveness probe, so it is closed immediately.
    this.#server = createServer((socket) => socket.destroy());
    this.#server.unref();
  }

  listen(): Promise<void> {
    const listen = (address: string): Promise<void> =>
      new Promise((resolve, reject) => {
        this.#server.once("error", reject);
        this.#server.listen(address, resolve);
      });
    return this.#sockets.announce(this.#place, this.#name, listen);
  }

  /** Returns the id of another live process, if any. Deletes the dead sockets that it finds. */
  async findLiveOther(): Promise<string | undefined> {
    const { directory } = this.#place;
    for (const name of readdirSync(directory)) {
      const pid = SOCKET_NAME.exec(name)?.[1];
      if (pid === undefined || name === this.#name) continue;
      if (await this.#sockets.withAddress(this.#place, name, isListenedOn)) return pid;
      unlinkIfThere(join(directory, name));
    }
    return undefined;
  }

  async release(): Promise<void> {
    unlinkIfThere(join(this.#place.directory, this.#name));
    if (this.#server.listening) await new Promise((resolve) => this.#server.close(resolve));
    closeLockDirectory(this.#place);
  }
}

async function announce(directory: string, sockets: LockSockets): Promise<LockSocket> {
  const socket = new LockSocket(directory, sockets);
  try {
    await socket.listen();
    return socket;
  } catch (error) {
    await socket.release();
    const reason = (error as Error).message;
    throw new SherdError("SHERD_CONFIG_INVALID", `The lock socket cannot be created in ${directory}: ${reason}.`, {
      cause: error,
    });
  }
}

const isListenedOn = async (address: string): Promise<boolean> => (await probe(address)) !== "refused";

/**
 * Probes a socket. Returns "accepted" if the holder accepted and closed the connection, which is awaited only if
 * `acceptedWithinMs` is set. Any result other than "refused" means that the process is alive. For example, a stopped
 * process leaves the connection in its backlog.
 */
function probe(address: string, acceptedWithinMs = 0): Promise<"refused" | "alive" | "accepted"> {
  return new Promise((resolve) => {
    const socket = connect(address);
    const done = (answer: "refused" | "alive" | "accepted"): void => {
      clearTimeout(timer);
      socket.destroy();
      resolve(answer);
    };
    const timer = acceptedWithinMs === 0 ? undefined : setTimeout(done, acceptedWithinMs, "alive");
    socket.once("connect", () => {
      if (acceptedWithinMs === 0) done("alive");
    });
    socket.once("end", () => done("accepted"));
    socket.once("error", (error: SystemError) => {
      done(error.code === "ECONNREFUSED" || error.code === "ENOENT" ? "refused" : "alive");
    });
    socket.resume();
  });
}

function unlinkIfThere(path: string): void {
  try {
    unlinkSync(path);
  } catch (error) {
    if (!isMissing(error)) throw error;
  }
}
