import { randomBytes, randomInt } from "node:crypto";
import { closeSync, mkdirSync, openSync, readdirSync, readlinkSync, realpathSync, unlinkSync } from "node:fs";
import { connect, createServer, type Server } from "node:net";
import { join } from "node:path";
import { SherdError } from "../../core/base/index.ts";
import { isMissing, type SystemError } from "./errors.ts";
import { type LockPlace, type LockSockets, platformSockets } from "./lock-sockets.ts";

const LOCK_DIRECTORY = "lock";
const SOCKET_NAME = /^(\d+)-[0-9a-f]{16}\.sock$/;
/** Processes that start together see each other, step back and try again after a random time; a holder stays. */
const ATTEMPTS_MAX = 8;
const BACK_OFF_MS_MAX = 80;
/** ... which is longer where an attempt takes longer: on a busy machine they would see each other every time. */
const BACK_OFF_ATTEMPTS_MAX = 8;

/** Held until it is released or the process ends, however it ends. */
export interface DirectoryLock {
  release(): Promise<void>;
}

/**
 * Takes a data directory for this process.
 *
 * Each process listens on a socket of its own in the directory, under a name that is never used twice, and then looks
 * whether any other socket there is listened on: first announce, then look. Of two processes at least one looks after
 * the other has announced, so two can never both find themselves alone. Dead sockets refuse connections and are deleted,
 * which is safe because a name never comes to life again.
 *
 * Why sockets: the kernel closes them when the last thread of a process is gone, so a killed process one of whose
 * threads still writes to the log holds its lock until that write has ended. A file with a process id says nothing
 * across containers that share a volume; a socket in the directory answers there too. Node has no `flock`.
 * `lock-sockets.ts` has what differs between platforms.
 * It does not work across machines: several machines must not share a directory over a network file system.
 *
 * @throws SherdError SHERD_DATA_IN_USE
 */
export async function lockDirectory(root: string, sockets: LockSockets = platformSockets): Promise<DirectoryLock> {
  const directory = join(root, LOCK_DIRECTORY);
  mkdirSync(directory, { recursive: true });
  for (let attempt = 1; ; attempt += 1) {
    const beganMs = performance.now();
    const announced = await announce(directory, sockets);
    const other = await announced.livingOther();
    if (other === undefined) return announced;
    await announced.release();
    if (attempt === ATTEMPTS_MAX) throw new SherdError("SHERD_DATA_IN_USE", `Process ${other} uses ${root}.`);
    const attemptMs = Math.ceil(performance.now() - beganMs);
    const backOffMs = randomInt(Math.max(BACK_OFF_MS_MAX, BACK_OFF_ATTEMPTS_MAX * attemptMs));
    await new Promise((resolve) => setTimeout(resolve, backOffMs));
  }
}

/** Process id of the one that holds the directory's lock. */
export const lockHolder = (root: string, sockets: LockSockets = platformSockets): Promise<number | undefined> =>
  findHolder(root, sockets, async (address, pid) => ((await isListenedOn(address)) ? pid : undefined));

export interface LockHolder {
  /** As its own container counts: `usesDirectory` says whether that is this one. */
  readonly pid: number;
  /** Its event loop turns. */
  readonly responds: boolean;
}

/** The same, and whether it took a connection within the time: one that is stopped or hangs does not. */
export const askLockHolder = (root: string, withinMs: number): Promise<LockHolder | undefined> =>
  findHolder(root, platformSockets, async (address, pid) => {
    const answer = await ask(address, withinMs);
    return answer === "refused" ? undefined : { pid, responds: answer === "taken" };
  });

/**
 * Whether the process of that id has the lock's directory open, as its holder does: before it is sent a signal. In another
 * container the id is another process. Where the system does not tell (all but Linux) there are no such containers.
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

/** Undefined: it was closed meanwhile. */
function linkOf(path: string): string | undefined {
  try {
    return readlinkSync(path);
  } catch (error) {
    if (isMissing(error)) return undefined;
    throw error;
  }
}

/** Asks at each process' socket until one is a holder's. */
async function findHolder<T>(
  root: string,
  sockets: LockSockets,
  holderAt: (address: string, pid: number) => Promise<T | undefined>,
): Promise<T | undefined> {
  const directory = join(root, LOCK_DIRECTORY);
  let names: string[];
  let place: LockPlace;
  try {
    names = readdirSync(directory);
    place = openPlace(directory, sockets);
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
    closePlace(place);
  }
}

function openPlace(directory: string, { needsDescriptor }: LockSockets): LockPlace {
  return { directory, descriptor: needsDescriptor ? openSync(directory, "r") : undefined };
}

function closePlace({ descriptor }: LockPlace): void {
  if (descriptor !== undefined) closeSync(descriptor);
}

/** A socket of this process that listens in the directory. */
class Announced implements DirectoryLock {
  readonly #place: LockPlace;
  readonly #sockets: LockSockets;
  readonly #name: string = `${process.pid}-${randomBytes(8).toString("hex")}.sock`;
  readonly #server: Server;

  constructor(directory: string, sockets: LockSockets) {
    this.#place = openPlace(directory, sockets);
    this.#sockets = sockets;
    // Whoever connects wants to know that this process lives, nothing else.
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

  /** The process id of another living process; the names of dead ones are deleted. */
  async livingOther(): Promise<string | undefined> {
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
    closePlace(this.#place);
  }
}

async function announce(directory: string, sockets: LockSockets): Promise<Announced> {
  const announced = new Announced(directory, sockets);
  try {
    await announced.listen();
    return announced;
  } catch (error) {
    await announced.release();
    const reason = (error as Error).message;
    throw new SherdError(
      "SHERD_CONFIG_INVALID",
      `${directory} must hold a socket as its lock, and cannot: ${reason}.`,
      {
        cause: error,
      },
    );
  }
}

const isListenedOn = async (address: string): Promise<boolean> => (await ask(address)) !== "refused";

/**
 * Connects. `taken`: and was sent away, which is what a holder does with everybody; waited for only if there is a time for it.
 * Anything but a refusal counts as life: a stopped process, for one, lets its callers wait.
 */
function ask(address: string, takenWithinMs = 0): Promise<"refused" | "alive" | "taken"> {
  return new Promise((resolve) => {
    const socket = connect(address);
    const done = (answer: "refused" | "alive" | "taken"): void => {
      clearTimeout(timer);
      socket.destroy();
      resolve(answer);
    };
    const timer = takenWithinMs === 0 ? undefined : setTimeout(done, takenWithinMs, "alive");
    socket.once("connect", () => {
      if (takenWithinMs === 0) done("alive");
    });
    socket.once("end", () => done("taken"));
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
