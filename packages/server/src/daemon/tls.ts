import { SherdError } from "../core/base/index.ts";
import {
  type CertificateFacts,
  type ClientAuth,
  type TlsFiles,
  TlsIdentity,
  type TlsLog,
  type TlsPort,
} from "../platform/tls/index.ts";
import { flagName, type SettingName, type SettingValues } from "./settings/index.ts";

/** The TLS configuration of a node. */
export interface TlsSettings {
  /** TLS for the client ports: RESP, gRPC and HTTP. Undefined if they do not use TLS. */
  readonly clients?: { readonly files: TlsFiles; readonly clientAuth: Exclude<ClientAuth, "peer"> } | undefined;
  /** TLS between nodes. Undefined if the peer port does not use TLS. */
  readonly peers?: TlsFiles | undefined;
}

type Values = Pick<
  SettingValues,
  "tlsCert" | "tlsKey" | "tlsCa" | "tlsClientAuth" | "peerTlsCert" | "peerTlsKey" | "peerTlsCa"
>;

/** Throws SHERD_CONFIG_INVALID if the settings are incomplete, so that a partial setup never silently disables TLS. */
export function tlsSettings(values: Values): TlsSettings {
  const clients = clientSettings(values);
  const own = areSetTogether(values, ["peerTlsCert", "peerTlsKey", "peerTlsCa"]);
  const { peerTlsCert, peerTlsKey, peerTlsCa } = values;
  if (own && peerTlsCert !== undefined && peerTlsKey !== undefined) {
    return { clients, peers: { cert: peerTlsCert, key: peerTlsKey, ca: peerTlsCa } };
  }
  // Nodes verify each other, so they can reuse the certificate of the client ports only if a CA is configured.
  return { clients, peers: clients?.files.ca === undefined ? undefined : clients.files };
}

function clientSettings(values: Values): TlsSettings["clients"] {
  const { tlsCert, tlsKey, tlsCa, tlsClientAuth } = values;
  if (!areSetTogether(values, ["tlsCert", "tlsKey"]) || tlsCert === undefined || tlsKey === undefined) {
    for (const name of ["tlsCa", "tlsClientAuth"] as const) {
      if (values[name] !== undefined) throw incomplete(name, ["tlsCert", "tlsKey"]);
    }
    return undefined;
  }
  if (tlsClientAuth !== undefined && tlsClientAuth !== "no" && tlsCa === undefined) {
    throw incomplete("tlsClientAuth", ["tlsCa"]);
  }
  const clientAuth = tlsClientAuth ?? (tlsCa === undefined ? "no" : "require");
  return { files: { cert: tlsCert, key: tlsKey, ca: tlsCa }, clientAuth };
}

/** Returns whether the settings are all set. Throws if only some of them are. */
function areSetTogether(values: Values, names: readonly (keyof Values)[]): boolean {
  const missing = names.filter((name) => values[name] === undefined);
  const given = names.find((name) => values[name] !== undefined);
  if (given !== undefined && missing.length > 0) throw incomplete(given, missing);
  return given !== undefined;
}

function incomplete(given: SettingName, missing: readonly SettingName[]): SherdError {
  const wanted = missing.map((name) => `${name} (${flagName(name)})`).join(" and ");
  return new SherdError("SHERD_CONFIG_INVALID", `${given} is set, but not ${wanted}.`);
}

/** The certificates of a running node. */
export class NodeTls {
  readonly clients: TlsPort | undefined;
  readonly peers: TlsIdentity | undefined;

  /** Rejects with SHERD_TLS_CERTIFICATE. */
  static async open({ clients, peers }: TlsSettings, log: TlsLog): Promise<NodeTls> {
    const forClients =
      clients === undefined
        ? undefined
        : await TlsIdentity.open({ files: clients.files, use: "server", name: "client ports", log });
    try {
      const forPeers =
        peers === undefined ? undefined : await TlsIdentity.open({ files: peers, use: "node", name: "peer port", log });
      return new NodeTls(
        forClients === undefined || clients === undefined
          ? undefined
          : { identity: forClients, clientAuth: clients.clientAuth },
        forPeers,
      );
    } catch (error) {
      forClients?.close();
      throw error;
    }
  }

  private constructor(clients: TlsPort | undefined, peers: TlsIdentity | undefined) {
    this.clients = clients;
    this.peers = peers;
  }

  /** The certificates in use, for metrics. */
  get facts(): Readonly<Record<"clients" | "peers", CertificateFacts | undefined>> {
    return { clients: this.clients?.identity.facts, peers: this.peers?.facts };
  }

  /** Reloads all files. An invalid file is logged, and the old certificate stays in use. */
  async reload(): Promise<void> {
    await Promise.all([this.clients?.identity.reload(), this.peers?.reload()]);
  }

  close(): void {
    this.clients?.identity.close();
    this.peers?.close();
  }
}
