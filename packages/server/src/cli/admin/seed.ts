/** Finds the other ports of a node from the one that a URL names. None of this needs a quorum. */
import { checkSherdNode, type IdentityCheck } from "@sherd/client";
import { SherdError } from "../../core/base/index.ts";
import type { NodeAddresses } from "../../core/replication/cluster/index.ts";
import {
  addressText,
  basicAuthorization,
  HTTP_PORT_DEFAULT,
  RESP_PORT_DEFAULT,
  type RespAddress,
  type TargetAddress,
} from "../../remote/address.ts";
import { CertificateFailure, diagnosed } from "../../remote/diagnosis.ts";
import { openTarget } from "../../remote/index.ts";
import { askPorts, mustReply, NAME_THE_HTTP_PORT, type NodePorts } from "../../remote/node-ports.ts";
import type { ClusterStatus } from "../../status/status-summary.ts";
import type { AskOptions } from "./ask-status.ts";

const NAME_THE_DATA_PORT =
  "Name the RESP port as --url redis://HOST:PORT, or the gRPC port with --host and --port (docs/run/cli.md#naming-a-cluster).";

/** A node that shares its host with a proxy has the second of these. */
const USUAL_RESP_PORTS: readonly number[] = [RESP_PORT_DEFAULT, RESP_PORT_DEFAULT + 1];

const askOptionsOf = ({ tls, credentials }: RespAddress): AskOptions => ({
  tls,
  authorization: credentials && basicAuthorization(credentials),
});

/** Fetches the cluster's status through an HTTP port. Throws what `askCluster` and `diagnosed` throw. */
export async function statusAt(http: RespAddress, withUsage: boolean): Promise<ClusterStatus> {
  const { askCluster } = await import("./ask-status.ts");
  return diagnosed(http, () => askCluster(http.host, http.port, { ...askOptionsOf(http), withUsage }), "HTTP");
}

/** Returns the addresses of the node behind an HTTP port, and the ids of its cluster's nodes. */
async function nodeAt(http: RespAddress): Promise<{ addresses: NodeAddresses; ids: readonly string[] }> {
  const { askNamedNode } = await import("./ask-status.ts");
  const { id, map } = await diagnosed(http, () => askNamedNode(http.host, http.port, askOptionsOf(http)), "HTTP");
  const addresses = map.nodes.get(id)?.addresses;
  if (addresses !== undefined) return { addresses, ids: [...map.nodes.keys()] };
  throw new SherdError("SHERD_UNREACHABLE", `${addressText(http)}: the node is not a member of a cluster.`);
}

/**
 * A node that a URL names. If a tunnel or a container changes the port number, the ports that the node announces can
 * lead to another cluster. They are then used only after the node's id has been found behind the HTTP port.
 */
export class Seed {
  readonly address: RespAddress;
  readonly #protocol: "resp" | "http";
  /** The HTTP port, for as long as it replies. */
  #http: RespAddress | undefined;

  constructor(address: RespAddress, protocol: "resp" | "http") {
    this.address = address;
    this.#protocol = protocol;
  }

  async status(withUsage: boolean): Promise<ClusterStatus> {
    if (this.#protocol === "http") return statusAt(this.address, withUsage);
    const http = this.#http ?? this.#at(await this.#confirm(await this.#portsOrWhyWaiting()), "httpPort");
    this.#http = undefined;
    const status = await statusAt(http, withUsage);
    this.#http = http;
    return status;
  }

  async resp(): Promise<RespAddress> {
    if (this.#protocol === "http") return this.#respOverHttp();
    await mustReply(this.address);
    return this.address;
  }

  async grpc(): Promise<TargetAddress> {
    const ports = this.#protocol === "resp" ? await this.#portsOverResp() : await this.#portsOverHttp();
    const address = { ...this.#at(ports, "grpcPort"), protocol: "grpc", announcedBy: ports.ids[0] } as const;
    (await openTarget(address)).close();
    return address;
  }

  /**
   * A node that waits for a permit has no RESP port yet, and a proxy in front of it does not reply. Only its HTTP port
   * can say so. That port is a guess, so it gets no password, and any other reply is ignored.
   */
  async #portsOrWhyWaiting(): Promise<NodePorts> {
    try {
      return await askPorts(this.address);
    } catch (error) {
      const { host, port, tls } = this.address;
      const isUnreachable = error instanceof SherdError && error.code === "SHERD_UNREACHABLE";
      if (!isUnreachable || error instanceof CertificateFailure) throw error;
      if (!USUAL_RESP_PORTS.includes(port)) throw error;
      const { askNode, WaitsForPermit, WITHOUT_DATA } = await import("./ask-status.ts");
      const reply = await askNode(host, HTTP_PORT_DEFAULT, { tls });
      if (!(reply instanceof WaitsForPermit)) throw error;
      const detail = `${error.detail} At ${addressText({ host, port: HTTP_PORT_DEFAULT })}, ${reply.message}.`;
      throw new SherdError(error.code, detail, { cause: error.cause, advice: WITHOUT_DATA });
    }
  }

  #at<Name extends string>(ports: { readonly host: string } & Readonly<Record<Name, number>>, name: Name): RespAddress {
    return { ...this.address, host: ports.host, port: ports[name] };
  }

  /** Avoids the HTTP port if it can, because the user may lack the permission to read the status. */
  async #portsOverResp(): Promise<Pick<NodeAddresses, "host" | "grpcPort"> & { readonly ids: readonly string[] }> {
    const ports = await askPorts(this.address);
    return { ...(ports.kind === "direct" ? ports : await this.#confirm(ports)), ids: [ports.id] };
  }

  /** A tunnel may keep the number of the HTTP port, while a local Redis listens on the number of the RESP port. */
  async #respOverHttp(): Promise<RespAddress> {
    const ports = await this.#portsOverHttp();
    // A long command may reconnect to a node that has joined since.
    const checkIdentity: IdentityCheck = async (ask) =>
      (await checkSherdNode(ask, ports.ids)) && checkSherdNode(ask, (await nodeAt(this.address)).ids);
    const address = { ...this.#at(ports, "respPort"), checkIdentity };
    await mustReply(address);
    return address;
  }

  async #portsOverHttp(): Promise<NodeAddresses & { readonly ids: readonly string[] }> {
    const { addresses, ids } = await nodeAt(this.address);
    if (addresses.httpPort === this.address.port) return { ...addresses, host: this.address.host, ids };
    return { ...(await this.#confirm({ ...addresses, kind: "forwarded", id: ids[0] as string })), ids };
  }

  /** Checks that the HTTP port belongs to the named node's cluster. A load balancer may choose any of its nodes. */
  async #confirm(ports: NodePorts): Promise<NodeAddresses> {
    const http = this.#at(ports, "httpPort");
    const named = addressText(this.address);
    const advice = this.#protocol === "http" ? NAME_THE_DATA_PORT : NAME_THE_HTTP_PORT;
    const { addresses, ids } = await nodeAt(http).catch((cause: unknown) => {
      if (!(cause instanceof SherdError) || cause.code !== "SHERD_UNREACHABLE") throw cause;
      const detail = `${named} replies, but its HTTP port cannot be used. ${cause.detail}`;
      throw new SherdError(cause.code, detail, { cause, advice });
    });
    if (ids.includes(ports.id)) return { ...addresses, host: http.host, httpPort: http.port };
    const detail = `The HTTP port of ${named} should be ${addressText(http)}, but another cluster replies there.`;
    throw new SherdError("SHERD_UNREACHABLE", detail, { advice });
  }
}
