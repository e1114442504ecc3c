import { connect, isIP, Socket } from "node:net";
import { type ConnectionOptions, connect as connectTls } from "node:tls";
import { isHost } from "./host.ts";
import { withServerName } from "./server-name.ts";
import { Timer } from "./timer.ts";

export const READ_BUFFER_BYTES: number = 16 * 1024;

interface DialOptions {
  readonly host: string;
  readonly port: number;
  readonly tls?: ConnectionOptions | undefined;
  readonly dialTimeoutMs?: number | undefined;
}

/** Opens a socket. All reads reuse one buffer, so `onRead` must copy the bytes that it keeps. */
export function dial({ host, port, tls, dialTimeoutMs }: DialOptions, onRead: (chunk: Uint8Array) => void): Socket {
  if (!isHost(host)) return new Socket().destroy(new Error("the host must be a host name or an IP address"));
  const callback = (count: number, buffer: Uint8Array): boolean => {
    onRead(buffer.subarray(0, count));
    return true;
  };
  const where = { host, port, noDelay: true, onread: { buffer: new Uint8Array(READ_BUFFER_BYTES), callback } };
  const socket: Socket =
    tls === undefined ? connect(where) : connectTls({ ...withServerName(tls, host), ...where }).setNoDelay(true);
  if (dialTimeoutMs === undefined) return socket;
  const startTimer = (): void => {
    if (socket.destroyed) return;
    const timer = new Timer(() => socket.destroy(new Error(`no answer within ${dialTimeoutMs} ms`)), dialTimeoutMs);
    for (const event of ["connect", "close"]) socket.once(event, () => timer.cancel());
  };
  if (isIP(host) === 0) socket.once("lookup", startTimer);
  else startTimer();
  return socket;
}
