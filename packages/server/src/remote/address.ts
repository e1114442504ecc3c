import type { IdentityCheck } from "@sherd/client";

export interface Credentials {
  readonly username: string;
  readonly password: string;
}

/** Returns the value of the `authorization` header for HTTP and gRPC. */
export const basicAuthorization = ({ username, password }: Credentials): string =>
  `Basic ${Buffer.from(`${username}:${password}`).toString("base64")}`;

/**
 * The current contents of the files in `TlsOptions`. The fields change when the files are renewed, so they must be read
 * for each connection. Without `ca`, the server is verified against Node's bundled CAs.
 */
export interface ClientTls {
  readonly ca?: Buffer;
  readonly cert?: Buffer;
  readonly key?: Buffer;
}

/** The address of a RESP port, and how to connect to it. */
export interface RespAddress {
  readonly host: string;
  readonly port: number;
  /** Undefined for a connection without TLS. */
  readonly tls?: ClientTls | undefined;
  readonly credentials?: Credentials | undefined;
  /** The default is 0. */
  readonly database?: number | undefined;
  /** An address that a server has announced must have this check, which every connection to it runs. */
  readonly checkIdentity?: IdentityCheck | undefined;
  /** All commands go to this address, and none to the addresses that a sherd cluster announces. */
  readonly isOnlyRoute?: boolean | undefined;
}

/** The address and protocol that a subcommand connects to. */
export interface TargetAddress extends RespAddress {
  readonly protocol: "resp" | "grpc";
  /** The id of the node that has announced this gRPC port. The server there must be in its cluster. */
  readonly announcedBy?: string | undefined;
}

/** Formats `host:port`, with brackets around an IPv6 address. */
export const addressText = ({ host, port }: RespAddress): string =>
  `${host.includes(":") ? `[${host}]` : host}:${port}`;

export const HOST_DEFAULT = "127.0.0.1";
export const RESP_PORT_DEFAULT = 6379;
export const CLUSTER_PORT_DEFAULT = 7379;
export const GRPC_PORT_DEFAULT = 7000;
export const HTTP_PORT_DEFAULT = 7080;
