import { isIP } from "node:net";
import type { ConnectionOptions } from "node:tls";

/**
 * Adds the host as the TLS server name (SNI), unless the options have one or the host is an IP address. `tls.connect`
 * sends none by itself, and proxies and hosted services choose the server by it.
 */
export const withServerName = (tls: ConnectionOptions, host: string): ConnectionOptions =>
  tls.servername !== undefined || isIP(host) !== 0 ? tls : { ...tls, servername: host.replace(/\.$/, "") };
