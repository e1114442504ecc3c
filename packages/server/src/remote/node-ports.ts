/** Asks a RESP port whether its node is up, and which other ports the node has. */
import { RespError, type RespValue } from "@sherd/client";
import { SherdError, utf8 } from "../core/base/index.ts";
import { addressText, type RespAddress } from "./address.ts";
import { askOnce } from "./resp.ts";
import { sentence } from "./types.ts";

/**
 * Where a node's other ports should be. They are `direct` if the node was reached at one of its own ports, and
 * `forwarded` if it was reached at another port number.
 */
export type NodePorts = {
  /** The id of a node of the cluster. */
  readonly id: string;
  readonly host: string;
  readonly httpPort: number;
} & ({ readonly kind: "direct"; readonly grpcPort: number } | { readonly kind: "forwarded" });

export const NAME_THE_HTTP_PORT =
  "Name the port that the command needs, such as --url http://HOST:PORT for the HTTP port (docs/run/cli.md#naming-a-cluster).";

/** Rejects as `openConnection` does, and also if the node cannot serve this client yet. */
export async function mustReply(address: RespAddress): Promise<void> {
  const reply = await askOnce(address, (connection) => connection.call(["PING"]));
  if (reply instanceof RespError && reply.kind === "LOADING") {
    throw new SherdError("SHERD_UNREACHABLE", `RESP at ${addressText(address)}: ${sentence(reply.message)}`);
  }
}

/** Uses HELLO, which needs no permission and works before the node has loaded the ACL users. */
export function askPorts(address: RespAddress): Promise<NodePorts> {
  return askOnce(address, async (connection) => {
    const reply = await connection.call(["HELLO", "2", "WITHPORTS"]);
    if (!Array.isArray(reply)) throw helloFailure(address, reply);
    const fields = fieldsOf(reply);
    const portOf = (name: string): number => Number(fields.get(`${name}_port`));
    const [id, host, httpPort] = [fields.get("node_id"), fields.get("host"), portOf("http")];
    if (id === undefined || host === undefined) {
      throw new SherdError("SHERD_UNREACHABLE", `${addressText(address)}: the node is not a member of a cluster.`);
    }
    // The named host is preferred, because it is known to be reachable and to match the node's certificate.
    return [portOf("resp"), portOf("cluster")].includes(address.port)
      ? { kind: "direct", id, host: address.host, httpPort, grpcPort: portOf("grpc") }
      : { kind: "forwarded", id, host, httpPort };
  });
}

function helloFailure(address: RespAddress, reply: RespValue): SherdError {
  const name = addressText(address);
  if (!(reply instanceof RespError) || reply.kind === "ERR")
    return new SherdError("SHERD_CONFIG_INVALID", `${name} speaks RESP, but it is not a sherd node.`);
  return reply.kind === "NOAUTH"
    ? new SherdError("SHERD_NOT_ADMITTED", `RESP at ${name}: the node requires a password.`)
    : new SherdError("SHERD_UNREACHABLE", `RESP at ${name}: ${sentence(reply.message)}`);
}

const textOf = (value: RespValue | undefined): string =>
  value instanceof Uint8Array ? utf8(value) : typeof value === "number" ? `${value}` : "";

function fieldsOf(reply: RespValue): Map<string, string> {
  const items: readonly RespValue[] = Array.isArray(reply) ? reply : [];
  return new Map(items.flatMap((name, at) => (at % 2 === 0 ? [[textOf(name), textOf(items[at + 1])] as const] : [])));
}
