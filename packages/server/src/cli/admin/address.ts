/** Turns the connection options and variables into the address of a node that replies. */
import { SherdError } from "../../core/base/index.ts";
import { URL_VARIABLE } from "../../daemon/client-variables.ts";
import {
  addressText,
  type ClientTls,
  type Credentials,
  GRPC_PORT_DEFAULT,
  HOST_DEFAULT,
  HTTP_PORT_DEFAULT,
  RESP_PORT_DEFAULT,
  type RespAddress,
  type TargetAddress,
} from "../../remote/address.ts";
import { CertificateFailure } from "../../remote/diagnosis.ts";
import { firstListening } from "../../remote/first-listening.ts";
import { type ClusterUrl, parseClusterUrl } from "../../remote/url.ts";
import type { ClusterStatus } from "../../status/status-summary.ts";
import type { ConnectionOptions } from "../options/connection.ts";
import { credentialsOf, type Side, variableText } from "../options/credentials.ts";
import { clientTls } from "../options/tls-options.ts";
import { Seed, statusAt } from "./seed.ts";

/** What a command does to the cluster's data, users or membership. */
export type Effect = "reads" | "changes";

/**
 * A cluster that a command has named. The methods try the named nodes in turn, and send only requests without effect.
 * The caller sends its own commands afterwards, so trying the next node can never repeat a write.
 */
export interface Cluster {
  /** The named addresses, without credentials. */
  readonly name: string;
  readonly tls: ClientTls | undefined;
  readonly credentials: Credentials | undefined;
  /** Adds the certificates and credentials to the address of one of the cluster's nodes. */
  at(node: { readonly host: string; readonly port: number }): RespAddress;
  /** Returns a RESP port that replies, with the URL's database. If only one RESP port is named, it is not probed. */
  resp(): Promise<RespAddress>;
  /** Has a function like `resp` for each named node, except for the one that has replied last. */
  otherNodes?(): (() => Promise<RespAddress>)[];
  /** Like `resp`, for the protocol that `--protocol` selects. */
  target(): Promise<TargetAddress>;
  /** Fetches the status of every node. */
  status(withUsage?: boolean): Promise<ClusterStatus>;
}

/**
 * This is the only reader of SHERD_URL, and it requires the command's effect. So no command can change a cluster that
 * the variable has chosen without naming it first. Any flag with an address replaces the whole variable, including its
 * credentials. Throws SHERD_CONFIG_INVALID or SHERD_TLS_CERTIFICATE.
 */
export function resolveCluster(options: ConnectionOptions, effect: Effect): Cluster {
  if ((options.host ?? options.port ?? options.httpPort) !== undefined) return clusterAtHost(options);
  if (options.url !== undefined) return clusterAtUrl(parseClusterUrl(options.url, "--url"), options);
  const url = variableText(URL_VARIABLE);
  if (url === undefined) return clusterAtHost(options);
  const cluster = clusterAtUrl(parseClusterUrl(url, URL_VARIABLE), options);
  if (effect === "changes") process.stderr.write(`Using the cluster at ${cluster.name}, from ${URL_VARIABLE}.\n`);
  return cluster;
}

/** Returns false if `resolveCluster` would use the default address. */
export const namesCluster = ({ url, host, port, httpPort }: ConnectionOptions): boolean =>
  (url ?? host ?? port ?? httpPort ?? variableText(URL_VARIABLE)) !== undefined;

/** Resolves one side of `sherd copy`, whose options have names such as `fromUser`. */
export function resolveSide<Own extends Side>(
  options: Readonly<Record<NoInfer<Own>, string> & Partial<Record<Side, string>>>,
  side: Own,
  flag: string = `--${side}`,
): Cluster {
  return clusterAtUrl(parseClusterUrl(options[side], flag), sideOptions(options, side), side);
}

/** Returns the options of one side under their plain names. */
export function sideOptions(options: object, side: Side): ConnectionOptions {
  const own = Object.entries(options).flatMap(([name, value]: [string, unknown]) =>
    name.startsWith(side) && name !== side ? [[name.slice(side.length).toLowerCase(), value]] : [],
  );
  return Object.fromEntries(own) as ConnectionOptions;
}

function accessOf(options: ConnectionOptions, side?: Side): Pick<Cluster, "tls" | "credentials" | "at"> {
  const access = { tls: clientTls(options, side), credentials: credentialsOf(options, process.env, side) };
  return { ...access, at: ({ host, port }) => ({ host, port, ...access }) };
}

/** `--host` comes with the port that the command needs, so there is nothing to find. */
function clusterAtHost(options: ConnectionOptions): Cluster {
  const { host = HOST_DEFAULT, port, httpPort, protocol = "resp" } = options;
  if (host === "")
    throw new SherdError("SHERD_CONFIG_INVALID", "--host is empty. Name a node's host, or leave the option out.");
  const access = accessOf(options);
  const namedPort = port ?? httpPort;
  const targetPort = port ?? (protocol === "grpc" ? GRPC_PORT_DEFAULT : RESP_PORT_DEFAULT);
  return {
    ...access,
    name: namedPort === undefined ? host : addressText({ host, port: namedPort }),
    resp: () => Promise.resolve(access.at({ host, port: port ?? RESP_PORT_DEFAULT })),
    target: () => Promise.resolve({ ...access.at({ host, port: targetPort }), protocol }),
    status: (withUsage = false) => statusAt(access.at({ host, port: httpPort ?? HTTP_PORT_DEFAULT }), withUsage),
  };
}

/** An option takes precedence over the URL, and the URL over the variables with credentials. */
function clusterAtUrl(url: ClusterUrl, options: ConnectionOptions, side?: Side): Cluster {
  const { nodes, protocol, database, ...inUrl } = url;
  if (url.tls === true && options.tls === false) {
    throw new SherdError("SHERD_CONFIG_INVALID", "--no-tls cannot be used with a URL whose scheme requires TLS.");
  }
  if (options.protocol === "grpc" && (database ?? 0) !== 0) {
    throw new SherdError("SHERD_CONFIG_INVALID", `The URL names database ${database}, which needs --protocol resp.`);
  }
  const access = accessOf({ ...inUrl, ...options }, side);
  const seeds = nodes.map((node) => new Seed(access.at(node), protocol));
  const only = seeds.length === 1 && protocol === "resp" ? seeds[0]?.address : undefined;
  let ordering: Promise<void> | undefined;
  const ask = async <T>(question: (seed: Seed) => Promise<T>): Promise<T> => {
    ordering ??= moveDeadHostsBack(seeds);
    await ordering;
    return firstReply(seeds, question);
  };
  const resp = async (): Promise<RespAddress> => ({
    ...(only ?? (await ask((seed) => seed.resp()))),
    database,
  });
  return {
    ...access,
    name: nodes.map(addressText).join(",") + (database === undefined ? "" : `/${database}`),
    resp,
    otherNodes: () => seeds.slice(1).map((seed) => async () => ({ ...(await seed.resp()), database })),
    target: async () =>
      options.protocol === "grpc" ? ask((seed) => seed.grpc()) : { ...(await resp()), protocol: "resp" },
    status: (withUsage = false) => ask((seed) => seed.status(withUsage)),
  };
}

/** A host that is gone refuses no connection, so asking it would take a whole timeout. */
async function moveDeadHostsBack(seeds: Seed[]): Promise<void> {
  if (seeds.length === 1) return;
  const first = await firstListening(seeds.map(({ address }) => address));
  seeds.push(...seeds.splice(0, first ?? 0));
}

/** Moves the node that replies to the front, so that a command that polls waits for a silent node only once. */
async function firstReply<T>(seeds: Seed[], ask: (seed: Seed) => Promise<T>): Promise<T> {
  const failures: SherdError[] = [];
  for (const seed of seeds.slice()) {
    try {
      const reply = await ask(seed);
      seeds.push(...seeds.splice(0, seeds.indexOf(seed)));
      return reply;
    } catch (error) {
      // All nodes have the same users, so another node would only record one more failed login.
      if (!(error instanceof SherdError) || error.code === "SHERD_NOT_ADMITTED" || seeds.length === 1) throw error;
      failures.push(error);
    }
  }
  // The code says "unreachable", for which callers wait, unless no node has a failure that waiting can end.
  const { code } = failures.find((failure) => failure.code === "SHERD_UNREACHABLE") ?? (failures[0] as SherdError);
  const details = failures.map(({ detail }) => `  ${detail}\n`).join("");
  const advice = [...new Set(failures.map((failure) => failure.advice))].join(" ");
  const cause = new AggregateError(failures);
  const Type = failures.some((failure) => failure instanceof CertificateFailure) ? CertificateFailure : SherdError;
  throw new Type(code, `None of the ${failures.length} nodes can be used:\n${details}`, { cause, advice });
}
