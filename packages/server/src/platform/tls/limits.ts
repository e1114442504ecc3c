/** Limits for TLS. Times are in milliseconds. */

/** Interval between checks of the files, which cost three `stat` calls. A rotation takes effect within this time. */
export const TLS_CHECK_MS = 10_000;
/** Maximum size of a certificate file. A bundle of all public CAs is about a quarter of this. */
export const TLS_FILE_BYTES_MAX: number = 1024 * 1024;
/** The handshake timeout. A handshake needs at most three round trips, so a slower client is considered gone. */
export const TLS_HANDSHAKE_MS_MAX = 10_000;
/** Maximum number of started handshakes over all ports that share a certificate. Each holds about 60 KiB. */
export const TLS_HANDSHAKES_MAX = 1_024;
/**
 * Maximum number of started handshakes from one address. Many clients may share an address, including loopback, and
 * reconnect at once, while an abusive address must leave half of the capacity to others.
 */
export const TLS_HANDSHAKES_PER_ADDRESS_MAX: number = TLS_HANDSHAKES_MAX / 2;
/**
 * Maximum number of handshakes in flight on ports with a `HandshakeQueue`, including those that wait for their start. It
 * exceeds the number of a node's clients, which may all reconnect at once. One address may use half of it.
 */
export const TLS_QUEUED_HANDSHAKES_MAX = 12_288;
/** A warning is logged for a certificate that expires within this time. */
export const TLS_EXPIRY_WARN_MS: number = 14 * 86_400_000;
/** The interval at which the expiry warning is repeated. */
export const TLS_EXPIRY_WARN_AGAIN_MS: number = 86_400_000;
