/**
 * platform/tls: certificates, and TLS servers that use them.
 *
 * A `TlsIdentity` is a certificate with its key and CAs, loaded from files and reloaded when they change. A new
 * certificate applies to every handshake that starts after it was loaded, and does not affect open connections.
 *
 * Invariants
 * - Unusable files never replace the current certificate. At startup, they are an error.
 * - Files that fail a trial handshake never replace files that work.
 * - A connection is passed on only after its handshake has completed and any required certificate has been verified.
 * - Handshakes in flight are limited in number and duration, and the failure of one never affects another.
 * - The handshakes of clients start in time slices. Those of peers start at once.
 * - Failures are logged at a limited rate.
 *
 * This module does not know the application protocol, or authorize requests.
 */
export { type Certificate, type CertificateUse, readCertificate, type TlsFiles } from "./certificate.ts";
export { dialTls } from "./dial.ts";
export { clientFlaw } from "./flaws.ts";
export { HandshakeQueue } from "./handshake-queue.ts";
export { isValidForHost } from "./host.ts";
export { type CertificateFacts, TlsIdentity, type TlsIdentityOptions, type TlsLog } from "./identity.ts";
export {
  TLS_CHECK_MS,
  TLS_HANDSHAKE_MS_MAX,
  TLS_HANDSHAKES_MAX,
  TLS_QUEUED_HANDSHAKES_MAX,
} from "./limits.ts";
export { pemOf } from "./pem.ts";
export { PinnedCertificate } from "./pinned-certificate.ts";
export {
  type ClientAuth,
  createTlsServer,
  guardTlsServer,
  type TlsPort,
  type TlsServer,
  tlsServerOptions,
} from "./server.ts";
export { tlsFailureText } from "./trial-handshake.ts";
