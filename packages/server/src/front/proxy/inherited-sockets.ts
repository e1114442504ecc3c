/** Socket activation: the service manager owns the listening sockets, so they outlive the process (sd_listen_fds(3)). */
import { once } from "node:events";
import { fstatSync } from "node:fs";
import { type Server, Socket } from "node:net";
import { SherdError } from "../../core/base/index.ts";
import { acceptSlices } from "../../platform/accept-slices.ts";

export interface InheritedSocket {
  readonly fd: number;
  /** The descriptor and the name that the service manager has given it, for messages. */
  readonly label: string;
  /** This is undefined for a Unix socket, whose path Node cannot tell. */
  readonly tcp: { readonly host: string; readonly port: number } | undefined;
}

const FIRST_FD = 3;
/**
 * Node calls listen(2) again, which replaces the service manager's backlog. The queue must hold all clients that arrive
 * during a restart, so this asks for a long one. The kernel lowers it to `net.core.somaxconn`.
 */
const INHERITED_BACKLOG = 65_535;

const unusable = (label: string, cause: unknown): SherdError =>
  new SherdError(
    "SHERD_CONFIG_INVALID",
    `The inherited ${label} is not a listening TCP or Unix socket: ${(cause as Error).message}.`,
    {
      cause,
      advice: "Use only ListenStream= in the socket unit, and leave Accept= off (docs/run/proxy.md).",
    },
  );

/** Returns the sockets that were passed to this process, and accepts no connection yet. Throws SHERD_CONFIG_INVALID. */
export function inheritedSockets(
  { LISTEN_FDS: count, LISTEN_PID: pid, LISTEN_FDNAMES: names = "" }: NodeJS.ProcessEnv,
  socketsMax: number,
  warn: (text: string) => void,
): InheritedSocket[] {
  if (count === undefined) return [];
  if (pid !== `${process.pid}`) {
    warn(
      "LISTEN_FDS is ignored, because LISTEN_PID does not name this process; a wrapper script must start the proxy with `exec`",
    );
    return [];
  }
  if (!/^\d+$/.test(count) || Number(count) > socketsMax)
    throw new SherdError(
      "SHERD_CONFIG_INVALID",
      `LISTEN_FDS must be a number of sockets up to ${socketsMax}, but is "${count}".`,
    );
  return Array.from({ length: Number(count) }, (_, at) => inspect(FIRST_FD + at, names.split(":")[at]));
}

function inspect(fd: number, name = ""): InheritedSocket {
  const label = `descriptor ${fd}${name === "" ? "" : ` of ${name}`}`;
  try {
    // If the descriptor was not passed on, its number belongs to one of Node's own files by now.
    if (!fstatSync(fd).isSocket()) throw new Error("it is another kind of file");
    // A server would tell its address only once it accepts clients, which is too late to choose TLS. This object does
    // no I/O. It must never be destroyed, because that would close the descriptor.
    const bound = new Socket({ fd, readable: false, writable: false }).address();
    return { fd, label, tcp: "port" in bound ? { host: bound.address, port: bound.port } : undefined };
  } catch (cause) {
    throw unusable(label, cause);
  }
}

/** Closing the server leaves the socket listening, and its file in place. Throws SHERD_CONFIG_INVALID. */
export async function listenOnInherited(server: Server, { fd, label }: InheritedSocket): Promise<void> {
  acceptSlices.watch(server);
  try {
    await once(server.listen({ fd }, INHERITED_BACKLOG), "listening");
  } catch (cause) {
    throw unusable(label, cause);
  }
}
