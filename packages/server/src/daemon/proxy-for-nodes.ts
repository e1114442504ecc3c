/** The settings of `sherd proxy --config`, which stands in for the nodes that such a configuration file describes. */
import { SherdError } from "../core/base/index.ts";
import { DEFAULT_PORTS, readClusterFile } from "../planning/cluster-file.ts";
import { HOST_DEFAULT } from "../remote/address.ts";
import { socketText, usableListenHost } from "./ports.ts";
import type { ProxySettings } from "./proxy/settings.ts";
import type { SettingValues } from "./settings/index.ts";
import { tlsSettings } from "./tls.ts";

/** The proxy learns the other nodes from any of these. */
const SEED_NODES_MAX = 5;

/** The proxy gets the default RESP and HTTP ports, and the nodes' protection. Throws coded errors. */
export async function proxySettingsForNodes(values: SettingValues): Promise<ProxySettings> {
  const host = await usableListenHost(values.listen ?? HOST_DEFAULT);
  const { requirePass: password, insecure } = values;
  return {
    url: seedsOf(values).join(","),
    listen: socketText(host, DEFAULT_PORTS.respPort),
    httpListen: socketText(host, DEFAULT_PORTS.httpPort),
    ...(password !== undefined && { password, httpPassword: password }),
    ...(insecure !== undefined && { insecure }),
    ...tlsOf(values),
  };
}

/** The file's own node comes first, because the others may not have moved to `respPort` yet. */
function seedsOf({ cluster, name, host, respPort }: SettingValues): string[] {
  const nodes = cluster === undefined ? [] : readClusterFile(cluster).nodes;
  const own = nodes.find((node) => node.name === name);
  const ownHost = host ?? own?.host;
  const first = ownHost === undefined ? [] : [{ host: ownHost, respPort: own?.respPort ?? DEFAULT_PORTS.respPort }];
  const seeds = [...first, ...nodes.filter((node) => node !== own)].slice(0, SEED_NODES_MAX);
  if (seeds.length === 0)
    throw new SherdError("SHERD_CONFIG_INVALID", "The file of --config names no node: set cluster or host in it.");
  return seeds.map((node) => socketText(node.host, respPort ?? node.respPort));
}

/** The proxy presents the certificate of the client ports, also to nodes that require one. */
function tlsOf(values: SettingValues): Partial<ProxySettings> {
  const { clients, peers } = tlsSettings(values);
  if (clients === undefined) return {};
  const { cert, key, ca } = clients.files;
  const nodesCa = (cert === peers?.cert ? peers.ca : undefined) ?? ca;
  return {
    tls: true,
    tlsCert: cert,
    tlsKey: key,
    tlsClientAuth: clients.clientAuth,
    ...(ca !== undefined && { tlsCa: ca }),
    ...(nodesCa !== undefined && { ca: nodesCa }),
    ...(clients.clientAuth === "require" && { cert, key }),
  };
}
