import { SherdError } from "../core/base/index.ts";
import type { CertificateStatus, Problem } from "../core/node/index.ts";
import {
  type CertificateFacts,
  type ClientAuth,
  HandshakeQueue,
  type TlsFiles,
  TlsIdentity,
  type TlsLog,
  type TlsPort,
} from "../platform/tls/index.ts";
import type { SettingName, SettingValues } from "./settings/index.ts";
import { flagOf } from "./settings/names.ts";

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
  const wanted = missing.map((name) => `${name} (${flagOf(name)})`).join(" and ");
  return new SherdError("SHERD_CONFIG_INVALID", `${given} is set, but not ${wanted}.`);
}

/** The certificates of a running node. */
export class NodeTls {
  readonly clients: TlsPort | undefined;
  readonly peers: TlsIdentity | undefined;

  /** Rejects with SHERD_TLS_CERTIFICATE. A node that `isAlone` starts even if other nodes could not connect to it. */
  static async open(
    { clients, peers }: TlsSettings,
    log: TlsLog,
    { isAlone = false }: { readonly isAlone?: boolean } = {},
  ): Promise<NodeTls> {
    const asNode = { use: "node", toleratesFlaws: isAlone } as const;
    const asServer = {
      use: clients?.clientAuth === "no" ? "server" : "verifying-server",
      toleratesFlaws: true,
    } as const;
    // Files that serve all ports are accepted or refused for all of them.
    const checks = clients?.files.cert === peers?.cert && clients?.files.ca === peers?.ca ? asNode : asServer;
    const forClients =
      clients && (await TlsIdentity.open({ files: clients.files, ...checks, name: "client ports", log }));
    try {
      const forPeers =
        peers === undefined ? undefined : await TlsIdentity.open({ files: peers, ...asNode, name: "peer port", log });
      return new NodeTls(
        forClients === undefined || clients === undefined
          ? undefined
          : { identity: forClients, clientAuth: clients.clientAuth, queue: new HandshakeQueue() },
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

  /** No problem makes the node unready: all nodes tend to have it at once, and their open connections still work. */
  status(): { certificates: CertificateStatus[]; problems: Problem[] } {
    const certificates: CertificateStatus[] = [];
    const problems: Problem[] = [];
    for (const ports of ["clients", "peers"] as const) {
      const facts = this.facts[ports];
      if (facts === undefined) continue;
      const { expiry, caSha256, expiryWarning, filesWarning } = facts;
      certificates.push({ ports, expiry, caSha256 });
      if (filesWarning !== undefined)
        problems.push({ kind: "certificate-unusable", unready: false, text: filesWarning });
      if (expiryWarning === undefined) continue;
      const kind = expiryWarning.hasExpired ? "certificate-expired" : "certificate-expiring";
      problems.push({ kind, unready: false, text: expiryWarning.text });
    }
    return { certificates, problems };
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
