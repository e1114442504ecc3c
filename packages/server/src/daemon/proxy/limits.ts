/** The timeouts and counts of a proxy's lifecycle, with their reasons. */

/**
 * How long clients may take to finish their commands after a request to stop. It covers a failover, and is shorter than
 * the time that `sherd start`, systemd and Kubernetes wait before they kill a process.
 */
export const DRAIN_MS_MAX = 10_000;
/**
 * On inherited sockets, a shutdown first serves the connections that are younger than this, for at most this long. It
 * covers a web request that has a connection of its own. It is short, because new clients wait for the next proxy.
 */
export const SHORT_CONNECTION_MS_MAX = 1_000;
/**
 * On inherited sockets, clients have only this long to close after their last reply was written. The idle connections of
 * a pool never do, and would delay the next proxy.
 */
export const HANDOVER_LINGER_MS = 50;
/** How long a proxy that relies on passwords waits to learn whether the cluster has any, before it starts to listen. */
export const PASSWORD_CHECK_MS_MAX = 3_000;
/** A supervised proxy that is not ready after this time reports why, so that its supervisor does not wait silently. */
export const READY_WAIT_MS = 3_000;
/** TCP keepalive starts after this idle time, which is shorter than the idle timeouts of common NAT gateways. */
export const KEEPALIVE_MS = 60_000;
/** Each address takes a file descriptor. */
export const LISTEN_ADDRESSES_MAX = 16;
/** Probes and scrapes need only a few connections. */
export const HTTP_CONNECTIONS_MAX = 32;
/** The connections that are accepted only to get an error. */
export const REFUSALS_MAX = 16;
/** The descriptors for everything but clients: the three limits above, hedges, probes of nodes, files and the runtime. */
export const RESERVED_DESCRIPTORS = 192;
/** The proxy's garbage is short-lived, so a small young generation is enough. V8 would let it grow to 32 MiB or more. */
export const YOUNG_GENERATION_MIB = 4;
