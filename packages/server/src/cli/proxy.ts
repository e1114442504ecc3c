import { type Command, InvalidArgumentError, Option } from "commander";
import { MIB } from "../core/base/index.ts";
import { PROXY_LIMITS } from "../core/proxy/index.ts";
import { ACCESS_VARIABLES, PROXY_VARIABLES, URL_VARIABLE } from "../daemon/client-variables.ts";
import type { LogFormat } from "../daemon/node-log.ts";
import { LOG_LEVELS } from "../daemon/proxy/log.ts";
import { runProxy } from "../daemon/proxy/process.ts";
import {
  CLIENT_AUTH_CHOICES,
  type Label,
  ORDER_CHOICES,
  type ProxySettings,
  RANGES,
  ROUTING_CHOICES,
} from "../daemon/proxy/settings.ts";
import { flagOf } from "../daemon/settings/names.ts";
import { HOST_DEFAULT, RESP_PORT_DEFAULT } from "../remote/address.ts";
import { addCredentialOptions, connectionOption, variableText } from "./options/credentials.ts";
import { integerIn } from "./options/options.ts";
import { addTlsOptions, withVariables } from "./options/tls-options.ts";

interface ProxyFlags extends Partial<ProxySettings> {
  readonly logFormat: LogFormat;
  readonly supervised?: boolean;
  readonly sameCertificate?: boolean;
  readonly config?: string;
}

const LISTEN_DEFAULT = `${HOST_DEFAULT}:${RESP_PORT_DEFAULT}`;

const inGroup = (group: string) => (flags: string, help: string) => new Option(flags, help).helpGroup(group);
const protection = inGroup("Options that protect the proxy's ports:");
const limit = (flags: string, help: string, [min, max]: readonly [number, number], byDefault: number): Option =>
  inGroup("Limits:")(flags, `${help} (default: ${byDefault})`).argParser(integerIn(min, max));

function parseMode(text: string): number {
  if (!/^0?[0-7]{3}$/.test(text)) throw new InvalidArgumentError("Expected three octal digits, such as 660.");
  return Number.parseInt(text, 8);
}

/** Commander parses no address or URL, because its error would repeat a password. */
const ownOptions = (): Option[] => [
  new Option(
    "--listen <address>",
    `address for clients, as host:port or unix:PATH; may be repeated (default: ${LISTEN_DEFAULT})`,
  ).argParser((text: string, earlier: string[] | undefined) => [...(earlier ?? []), text]),
  new Option(
    "--config <path>",
    "configuration file of a node, from which the proxy takes the nodes, TLS and the password; it then listens on that file's listen address, at the ports 6379 and 7080",
  ),
  new Option(
    "--standby-url <url>",
    `nodes of a standby, to which the proxy moves when it is promoted (default: ${PROXY_VARIABLES.standbyUrl})`,
  ),
  new Option(
    "--standby-ca <file>",
    `PEM file with the standby's own CA certificates; the proxy then presents no certificate there (default: ${PROXY_VARIABLES.standbyCa})`,
  ),
  new Option(
    "--ordered-pipelines <word>",
    "relax the order of pipelined commands, so that shared connections scale; slot keeps the order of those that share a key or hash tag, and also scales with transactions (default: the cluster's setting)",
  ).choices(ORDER_CHOICES),
  new Option("--routing <word>", "send commands straight to the shards' leaders (default: yes)").choices(
    ROUTING_CHOICES,
  ),
  new Option("--http-listen <address>", "host:port for /healthz, /readyz and /metrics (default: none)"),
  new Option("--log-level <word>", "minimum level of log messages").choices(LOG_LEVELS).default("info"),
  new Option("--log-format <word>", "format of the log on standard error").choices(["text", "json"]).default("text"),
  new Option("--supervised").hideHelp(),
  new Option("--same-certificate").hideHelp(),
  limit(
    "--max-clients <number>",
    "maximum number of clients, each of which takes two open files",
    RANGES.maxClients,
    PROXY_LIMITS.clientsMax,
  ),
  limit(
    "--buffer-mib <number>",
    "memory for the commands and replies of all clients",
    RANGES.bufferMib,
    PROXY_LIMITS.bufferBytesMax / MIB,
  ),
  limit(
    "--max-pause-seconds <number>",
    "how long a command may wait for a node that can serve it",
    RANGES.maxPauseSeconds,
    PROXY_LIMITS.pauseMsMax / 1_000,
  ),
  protection("--tls-cert <file>", "PEM file with the certificate of the proxy's TCP ports, which then accept only TLS"),
  protection("--tls-key <file>", "PEM file with the private key of that certificate"),
  protection("--tls-ca <file>", "PEM file with the CA certificates for verifying clients"),
  protection(
    "--tls-client-auth <word>",
    "whether clients must present a certificate; with --tls-ca, the default is require",
  ).choices(CLIENT_AUTH_CHOICES),
  protection("--socket-mode <octal>", "permissions of Unix sockets (default: 600)").argParser(parseMode),
  protection(
    "--http-password <text>",
    `password that /metrics requires (default: ${PROXY_VARIABLES.httpPassword}, which is safer)`,
  ),
  protection(
    "--insecure",
    "allow listening beyond loopback without passwords or client certificates; for trusted networks only",
  ),
  connectionOption(
    "url <url>",
    `RESP ports of one or more nodes, such as redis://db1,db2,db3 (default: ${URL_VARIABLE})`,
  ),
];

export function register(program: Command): void {
  const command = program
    .command("proxy")
    .description(
      "run a proxy that hides the failure of a node from any Redis client; exits with 3 if a restart would not help",
    );
  for (const option of ownOptions()) command.addOption(option);
  addTlsOptions(addCredentialOptions(command), undefined, { hasAliases: false }).action(run);
}

/** The settings of nodes need libraries that would add to the memory of every proxy, so they are loaded on demand. */
async function settingsOfNodes(file: string): Promise<ProxySettings> {
  const [{ resolveSettings }, { proxySettingsForNodes }] = await Promise.all([
    import("../daemon/settings/index.ts"),
    import("../daemon/proxy-for-nodes.ts"),
  ]);
  return proxySettingsForNodes(resolveSettings({ command: "node", flags: {}, environment: process.env, file }).values);
}

function run({ logFormat, supervised = false, sameCertificate, config, ...flags }: ProxyFlags): Promise<void> {
  const variables: Partial<Record<keyof ProxySettings, string>> = { url: URL_VARIABLE, ...PROXY_VARIABLES };
  const inVariables: Partial<Record<keyof ProxySettings, string | undefined>> = {
    url: variableText(URL_VARIABLE),
    standbyUrl: variableText(PROXY_VARIABLES.standbyUrl),
    standbyCa: variableText(PROXY_VARIABLES.standbyCa),
    httpPassword: (flags.httpListen ?? config) === undefined ? undefined : process.env[PROXY_VARIABLES.httpPassword],
  };
  const isVariable = (name: keyof ProxySettings): boolean =>
    flags[name] === undefined && inVariables[name] !== undefined;
  const label: Label = (name) => (isVariable(name) ? variables[name] : undefined) ?? flagOf(name);
  const settings = { ...inVariables, ...withVariables(flags) };
  const { user, password } = ACCESS_VARIABLES.cluster;
  const fallback = { user: process.env[user], password: process.env[password] };
  const defaults = config === undefined ? undefined : () => settingsOfNodes(config);
  return runProxy(settings, {
    label,
    fallback,
    defaults,
    listenDefault: LISTEN_DEFAULT,
    logFormat,
    supervised,
    sameCertificate,
  });
}
