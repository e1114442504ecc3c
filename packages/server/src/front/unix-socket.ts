import { once } from "node:events";
import { chmodSync, lstatSync, rmSync, type Stats, statSync } from "node:fs";
import { connect, type Server } from "node:net";
import { dirname } from "node:path";
import { SherdError } from "../core/base/index.ts";
import { acceptSlices } from "../platform/accept-slices.ts";
import { BSD_ADDRESS_BYTES_MAX } from "../platform/disk/lock-sockets.ts";
import { BACKLOG } from "./listen.ts";

/** Some versions of libuv cut a longer path off, and then listen on another file. */
const PATH_BYTES_MAX = process.platform === "linux" ? 107 : BSD_ADDRESS_BYTES_MAX;

/**
 * Listens on a Unix socket with the permissions `mode`. It replaces a socket file that a dead process has left behind,
 * but no other file. Closing the server removes the file. Throws SHERD_ADDRESS_IN_USE or SHERD_CONFIG_INVALID.
 */
export async function listenOnPath(server: Server, path: string, mode: number): Promise<void> {
  if (Buffer.byteLength(path) > PATH_BYTES_MAX)
    throw new SherdError("SHERD_CONFIG_INVALID", `The socket path ${path} has more than ${PATH_BYTES_MAX} bytes.`);
  acceptSlices.watch(server);
  try {
    // libuv reports a missing directory as a denied permission.
    statSync(dirname(path));
    await removeStale(path);
    await once(server.listen({ path, backlog: BACKLOG }), "listening");
    chmodSync(path, mode);
  } catch (cause) {
    if (server.listening) server.close();
    if (cause instanceof SherdError) throw cause;
    if ((cause as NodeJS.ErrnoException).code === "EADDRINUSE") throw inUse(path);
    throw new SherdError("SHERD_CONFIG_INVALID", `Cannot listen on ${path}: ${(cause as Error).message}.`, { cause });
  }
}

const inUse = (path: string): SherdError =>
  new SherdError("SHERD_ADDRESS_IN_USE", `Another process listens on ${path}.`, {
    advice: "Stop that process, or choose another path.",
  });

const fileAt = (path: string): Stats | undefined => lstatSync(path, { throwIfNoEntry: false });

async function removeStale(path: string): Promise<void> {
  const found = fileAt(path);
  if (found === undefined) return;
  if (!found.isSocket()) {
    throw new SherdError("SHERD_CONFIG_INVALID", `${path} exists and is not a socket.`, {
      advice: "Remove the file, or choose another path.",
    });
  }
  if (await isListenedOn(path)) throw inUse(path);
  // Another process may have replaced the file during the check.
  const now = fileAt(path);
  if (now?.ino === found.ino && now.ctimeMs === found.ctimeMs) rmSync(path, { force: true });
}

/** Only a refusal proves that the listener is gone. Rejects if the socket cannot be tried, as without permission. */
async function isListenedOn(path: string): Promise<boolean> {
  const socket = connect(path);
  try {
    await once(socket, "connect");
    return true;
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === "ECONNREFUSED" || code === "ENOENT") return false;
    // The listener's backlog is full.
    if (code === "EAGAIN") return true;
    throw error;
  } finally {
    socket.destroy();
  }
}
