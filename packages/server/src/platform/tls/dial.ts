import { connect, type TLSSocket } from "node:tls";
import type { TlsIdentity } from "./identity.ts";

/**
 * Starts a TLS connection to another node. The peer's certificate must be signed by the cluster's CA. Its name is not
 * checked against the address, which may change at every start (docs/inside/nodes.md).
 */
export function dialTls(identity: TlsIdentity, host: string, port: number): TLSSocket {
  const socket = connect({
    host,
    port,
    secureContext: identity.certificate.context,
    rejectUnauthorized: true,
    checkServerIdentity: () => undefined,
  });
  socket.setNoDelay(true);
  return socket;
}
