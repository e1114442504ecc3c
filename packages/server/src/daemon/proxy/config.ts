/** Turns a proxy's settings into what it runs with, and refuses those that contradict each other. */
import { MIB, SherdError } from "../../core/base/index.ts";
import { PROXY_LIMITS, type ProxySite } from "../../core/proxy/index.ts";
import type { ClientAddress, DetailsAccess, InheritedSocket } from "../../front/proxy/index.ts";
import { AMPLE_OPEN_FILES, openFilesMax } from "../../platform/descriptors.ts";
import { userPath } from "../../platform/user-path.ts";
import { addressText, type ClientTls, HOST_DEFAULT } from "../../remote/address.ts";
import { readClientTls } from "../../remote/client-tls.ts";
import { parseClusterUrl } from "../../remote/url.ts";
import { firstBeyondLoopback } from "../exposure.ts";
import { loopbackNameWarning } from "../listen-hosts.ts";
import { type Addresses, localAddressesOf } from "../local-addresses.ts";
import { type TlsSettings, tlsSettings } from "../tls.ts";
import { parseClientAddress, parseTcpAddress, reachableHost, type TcpAddress } from "./addresses.ts";
import { RESERVED_DESCRIPTORS } from "./limits.ts";
import type { Label, ProxySettingName, ProxySettings } from "./settings.ts";

export interface SiteConfig extends Omit<ProxySite, "network"> {
  readonly tls: ClientTls | undefined;
  /** The file with the certificate that the nodes must have, in place of a CA. */
  readonly pinnedCertificate?: string | undefined;
}

/** `hosts` are the addresses of `host` on this machine. They are looked up once, so that those checked are those bound. */
export type LocalPort = TcpAddress & { readonly hosts: Addresses };

export interface ProxyConfig {
  readonly site: SiteConfig;
  readonly standby: SiteConfig | undefined;
  readonly listen: readonly (LocalPort | Exclude<ClientAddress, TcpAddress>)[];
  readonly inherited: readonly InheritedSocket[];
  readonly socketMode: number;
  readonly tls: TlsSettings["clients"];
  readonly http: (LocalPort & { readonly details: DetailsAccess }) | undefined;
  /**
   * Set if other hosts can connect without a certificate, and the operator has not declared the network trusted. The
   * proxy then relies on the cluster's passwords.
   */
  readonly exposedAt: TcpAddress | undefined;
  readonly clientsMax: number;
  /** The client sockets that fit into the limit on open files, including those that are closing. */
  readonly socketsMax: number;
  readonly bufferBytesMax: number;
  readonly pauseMsMax: number;
  readonly routing: boolean;
  readonly orderedPipelines: ProxySettings["orderedPipelines"];
}

export interface ConfigContext {
  readonly label: Label;
  readonly warn: (text: string) => void;
  readonly listenDefault: string;
  /** The sockets of a service manager. If there are any, the proxy opens none of its own for clients. */
  readonly inherited?: readonly InheritedSocket[];
  /** The nodes use the proxy's own certificate file, as those of `sherd start` do. */
  readonly sameCertificate?: boolean | undefined;
  /** The credentials that apply if neither the settings nor a URL has any. */
  readonly fallback?: { readonly user?: string | undefined; readonly password?: string | undefined };
}

const SOCKET_MODE_DEFAULT = 0o600;
const SOCKET_UNIT_OPTIONS = { listen: "ListenStream=", socketMode: "SocketMode=" } as const;

const invalid = (detail: string): SherdError => new SherdError("SHERD_CONFIG_INVALID", detail);

/** Throws SHERD_CONFIG_INVALID or SHERD_TLS_CERTIFICATE. */
export async function proxyConfigOf(settings: ProxySettings, context: ConfigContext): Promise<ProxyConfig> {
  const { label, inherited = [] } = context;
  const { bufferMib, maxPauseSeconds } = settings;
  const listen = await Promise.all(
    ownAddresses(settings, context).map(async (one) => ("port" in one ? await localPortOf(one, context) : one)),
  );
  const inheritedPorts = inherited
    .flatMap(({ tcp }) => tcp ?? [])
    .map((tcp): LocalPort => ({ ...tcp, hosts: [tcp.host] }));
  const ports = [...listen.filter((address) => "port" in address), ...inheritedPorts];
  for (const { host } of ports) {
    const unreachable = await loopbackNameWarning(host);
    if (unreachable !== undefined) context.warn(unreachable);
  }
  checkUnused(settings, ports.length, listen.length + inherited.length - ports.length, label);
  // A file that is a pipe can be read only once, so both sites share the result.
  let files: ClientTls | undefined;
  const tlsFiles = (): ClientTls => (files ??= readClientTls(settings, context.warn));
  const site = siteOf(settings.url, label("url"), settings, context, tlsFiles);
  const standby = standbyOf(settings, context, tlsFiles);
  const listenOption = inherited.length === 0 ? label("listen") : SOCKET_UNIT_OPTIONS.listen;
  checkNoLoop(ports, site, label("url"), listenOption);
  if (standby !== undefined) checkNoLoop(ports, standby, label("standbyUrl"), listenOption);
  const tls = serverTlsOf(settings);
  const isProtected = settings.insecure === true || tls?.clientAuth === "require";
  return {
    site: context.sameCertificate === true ? { ...site, pinnedCertificate: tls?.files.cert } : site,
    standby,
    listen,
    inherited,
    socketMode: settings.socketMode ?? SOCKET_MODE_DEFAULT,
    tls,
    http: await httpOf(settings, isProtected, context),
    exposedAt: isProtected ? undefined : await firstExposed(ports),
    ...clientLimits(settings.maxClients, openFilesMax() ?? AMPLE_OPEN_FILES, context.warn),
    bufferBytesMax: bufferMib === undefined ? PROXY_LIMITS.bufferBytesMax : bufferMib * MIB,
    pauseMsMax: maxPauseSeconds === undefined ? PROXY_LIMITS.pauseMsMax : maxPauseSeconds * 1_000,
    routing: settings.routing !== "no",
    orderedPipelines: settings.orderedPipelines,
  };
}

function ownAddresses(
  settings: ProxySettings,
  { label, listenDefault, inherited = [] }: ConfigContext,
): ClientAddress[] {
  if (inherited.length === 0)
    return [settings.listen ?? listenDefault].flat().map((text) => parseClientAddress(text, label("listen")));
  for (const name of ["listen", "socketMode"] as const) {
    if (settings[name] === undefined) continue;
    throw new SherdError(
      "SHERD_CONFIG_INVALID",
      `${label(name)} cannot be used with the sockets that systemd has passed to the proxy.`,
      {
        advice: `Remove it, and set ${SOCKET_UNIT_OPTIONS[name]} in the socket unit instead (docs/run/proxy.md).`,
      },
    );
  }
  return [];
}

/** Refuses a protection that would protect nothing. */
function checkUnused(settings: ProxySettings, ports: number, paths: number, label: Label): void {
  const refuse = (name: ProxySettingName, without: string): void => {
    if (settings[name] !== undefined) throw invalid(`${label(name)} has no effect without ${without}.`);
  };
  if (settings.standbyUrl === undefined) refuse("standbyCa", label("standbyUrl"));
  if (paths === 0) refuse("socketMode", `a Unix socket in ${label("listen")}`);
  if (settings.httpListen !== undefined) return;
  refuse("httpPassword", label("httpListen"));
  if (ports === 0) refuse("tlsCert", "a TCP port, because Unix sockets do not use TLS");
}

/** Nodes that have a CA of their own would refuse the proxy's certificate, even where they demand none. */
function standbyOf(settings: ProxySettings, context: ConfigContext, tlsFiles: () => ClientTls): SiteConfig | undefined {
  const { standbyUrl, standbyCa: ca } = settings;
  if (standbyUrl === undefined) return undefined;
  const source = context.label("standbyUrl");
  if (ca === undefined) return siteOf(standbyUrl, source, settings, context, tlsFiles);
  return siteOf(standbyUrl, source, { ...settings, ca }, context, () => readClientTls({ ca }, context.warn));
}

function siteOf(
  text: string,
  source: string,
  settings: ProxySettings,
  { label, fallback }: ConfigContext,
  tlsFiles: () => ClientTls,
): SiteConfig {
  const url = parseClusterUrl(text, source);
  // The ports of a sherd:// URL are those that redirect, which the proxy's clients would not understand.
  if (url.protocol !== "resp" || /^\s*sherds?:\/\//i.test(text))
    throw invalid(`${source} must name the RESP ports of nodes, as in redis://db1,db2,db3.`);
  if ((url.database ?? 0) !== 0)
    throw invalid(`${source} must not name a database, because each client of the proxy selects its own.`);
  const { tls, ca, cert, key } = settings;
  if ((cert === undefined) !== (key === undefined))
    throw invalid(`${label("cert")} and ${label("key")} must be used together.`);
  const usesTls = url.tls === true || tls === true || (ca ?? cert) !== undefined;
  if (usesTls && tls === false)
    throw invalid(
      `TLS is turned off, but ${url.tls === true ? `the scheme of ${source} requires it` : "certificates are set"}.`,
    );
  const user = settings.user ?? url.user;
  const password = settings.password ?? url.password ?? fallback?.password;
  if (user !== undefined && password === undefined) {
    throw invalid(
      `The user for ${source} needs a password. In a URL, a single word before the @ is a user. A password follows a colon, as in redis://:password@host.`,
    );
  }
  return {
    seeds: url.nodes,
    tls: usesTls ? tlsFiles() : undefined,
    credentials: password === undefined ? undefined : { user: user ?? fallback?.user, password },
  };
}

/** A proxy that names itself would connect to itself, or take the port of a node that is down. */
function checkNoLoop(ports: readonly LocalPort[], site: SiteConfig, source: string, listenOption: string): void {
  const plain = (host: string): string => (host === "localhost" ? HOST_DEFAULT : reachableHost(host));
  const own = site.seeds.find((seed) =>
    ports.some(({ host, hosts, port }) => port === seed.port && [host, ...hosts].map(plain).includes(plain(seed.host))),
  );
  if (own !== undefined)
    throw invalid(
      `${source} names ${addressText(own)}, where the proxy itself would listen. Choose another address with ${listenOption}.`,
    );
}

function serverTlsOf(settings: ProxySettings): TlsSettings["clients"] {
  const tls = tlsSettings(settings).clients;
  if (tls === undefined) return undefined;
  const { cert, key, ca } = tls.files;
  return { ...tls, files: { cert: userPath(cert), key: userPath(key), ca: ca && userPath(ca) } };
}

const localPortOf = async (address: TcpAddress, { warn }: ConfigContext): Promise<LocalPort> => ({
  ...address,
  hosts: await localAddressesOf(address.host, warn),
});

async function firstExposed(ports: readonly LocalPort[]): Promise<TcpAddress | undefined> {
  for (const { hosts, port } of ports) {
    const host = await firstBeyondLoopback(hosts);
    if (host !== undefined) return { host, port };
  }
  return undefined;
}

async function httpOf(
  settings: ProxySettings,
  isProtected: boolean,
  context: ConfigContext,
): Promise<ProxyConfig["http"]> {
  const { httpListen, httpPassword } = settings;
  if (httpListen === undefined) return undefined;
  const address = await localPortOf(parseTcpAddress(httpListen, context.label("httpListen")), context);
  if (httpPassword !== undefined) return { ...address, details: { password: httpPassword } };
  return { ...address, details: isProtected || (await firstExposed([address])) === undefined ? "anyone" : "nobody" };
}

/** Each client takes two descriptors: its own socket, and its connection to a node. */
export function clientLimits(
  wanted: number | undefined,
  openFiles: number,
  warn: (text: string) => void,
): Pick<ProxyConfig, "clientsMax" | "socketsMax"> {
  const socketsMax = Math.floor((openFiles - RESERVED_DESCRIPTORS) / 2);
  const clientsMax = wanted ?? PROXY_LIMITS.clientsMax;
  if (clientsMax <= socketsMax) return { clientsMax, socketsMax };
  const advice = `raise it to ${2 * clientsMax + RESERVED_DESCRIPTORS}, with \`ulimit -n\` or LimitNOFILE`;
  if (socketsMax < 1) throw invalid(`The limit of ${openFiles} open files leaves no room for clients: ${advice}.`);
  warn(`the limit of ${openFiles} open files allows ${socketsMax} clients instead of ${clientsMax}; ${advice}`);
  return { clientsMax: socketsMax, socketsMax };
}
