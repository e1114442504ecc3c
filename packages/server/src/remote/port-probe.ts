/** Finds out which protocol a port speaks, to explain why a connection has failed. */

import { connect } from "node:net";
import { connect as connectTls } from "node:tls";
import { withServerName } from "@sherd/client";
import type { ClientTls } from "./address.ts";

export interface PortAddress {
  readonly host: string;
  readonly port: number;
  readonly tls?: ClientTls | undefined;
}

/** The probe timeout can be short: the port either responded a moment ago or is unreachable. */
export const PROBE_MS = 2_000;
/** Every client port responds to this: RESP with a reply, HTTP with an error, and HTTP/2 with its SETTINGS frame. */
const PROBE = "PING\r\n";

/** Sends PING, and returns the first bytes that arrive. Returns undefined if the port is closed or does not respond. */
export function responseToPing({ host, port, tls }: PortAddress): Promise<Buffer | undefined> {
  return new Promise((resolve) => {
    const socket =
      tls === undefined ? connect({ host, port }) : connectTls({ host, port, ...withServerName(tls, host) });
    const done = (response: Buffer | undefined): void => {
      socket.destroy();
      resolve(response);
    };
    socket.setTimeout(PROBE_MS, () => done(undefined));
    socket.on("data", done);
    socket.on("error", () => done(undefined));
    socket.on("close", () => done(undefined));
    socket.write(PROBE);
  });
}
