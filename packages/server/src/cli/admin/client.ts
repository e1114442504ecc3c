/** The connection of an administrative command to its cluster. */
import { ClientError, checkSherdNode, type IdentityCheck, type RespConnection, RespError } from "@sherd/client";
import type { Command } from "commander";
import { META_GROUP, SherdError } from "../../core/base/index.ts";
import { addressText } from "../../remote/address.ts";
import { answersDirectly, type ClusterStatus, type NodeSummary } from "../../status/status-summary.ts";
import { addConnectionOptions, type ConnectionOptions } from "../options/connection.ts";
import { type Cluster, type Effect, resolveCluster } from "./address.ts";
import { Poll } from "./poll.ts";
import { addJsonOption, type ReportOptions } from "./report.ts";
import { statusAt } from "./seed.ts";

export interface AdminOptions extends ConnectionOptions, ReportOptions {}

export const addAdminOptions = (command: Command): Command => addJsonOption(addConnectionOptions(command, "http"));

export const adminClient = (options: ConnectionOptions, effect: Effect): AdminClient =>
  new AdminClient(resolveCluster(options, effect));

/** `refusal` is the text of an error reply. */
export type Answer = { readonly reply: unknown } | { readonly refusal: string };
export type TextAnswer = { readonly text: string } | { readonly refusal: string };

type Node = Pick<NodeSummary, "id" | "name" | "addresses">;
type StatusSource = Pick<Cluster, "name" | "status">;

/**
 * The first status comes from the nodes that the user has named, and determines the cluster. Later ones come from any of
 * its members. Commands go to the node that the caller chooses from a status, and are never repeated here.
 */
export class AdminClient {
  readonly name: string;
  readonly #cluster: Cluster;
  /** The source that replied last. It is asked first, so that a node that hangs delays only one request. */
  #source: StatusSource;
  #known: ClusterStatus | undefined;

  constructor(cluster: Cluster) {
    this.name = cluster.name;
    this.#cluster = cluster;
    this.#source = cluster;
  }

  /** Throws SHERD_UNREACHABLE if no member replies, and SHERD_PEER_OTHER_CLUSTER if only another cluster does. */
  async status(withUsage = false): Promise<ClusterStatus> {
    const failures: SherdError[] = [];
    for (const source of this.#sources()) {
      try {
        const status = await source.status(withUsage);
        if (this.#known !== undefined && !isSameCluster(this.#known, status)) throw otherClusterAt(source);
        if (failures.length > 0) process.stderr.write(`${failures[0]?.detail} Continuing with ${source.name}.\n`);
        this.#source = source;
        this.#known = status;
        return status;
      } catch (error) {
        if (!(error instanceof SherdError)) throw error;
        failures.push(error);
      }
    }
    throw failures.find((failure) => !isConnectionFailure(failure)) ?? (failures[0] as SherdError);
  }

  /** Like `status`, but waits up to `timeoutMs` while no member replies. */
  async statusWithin(timeoutMs: number, withUsage = false): Promise<ClusterStatus> {
    const poll = new Poll({ timeoutMs });
    for (;;) {
      try {
        return await this.status(withUsage);
      } catch (error) {
        if (!isConnectionFailure(error) || !(await poll.next())) throw error;
      }
    }
  }

  #sources(): StatusSource[] {
    const rank = ({ state, askedThrough, leaving }: NodeSummary): number =>
      state === "unreachable" || askedThrough !== undefined ? 2 : Number(leaving !== undefined);
    const members = (this.#known?.nodes ?? [])
      .toSorted((one, other) => rank(one) - rank(other))
      .map(({ addresses: { host, httpPort: port } }) => ({
        name: addressText({ host, port }),
        status: (withUsage = false) => statusAt(this.#cluster.at({ host, port }), withUsage),
      }));
    // The named nodes stay in the list, because behind a tunnel they are the only ones that can be reached.
    return [this.#source, ...[...members, this.#cluster].filter(({ name }) => name !== this.#source.name)];
  }

  /** Runs `body` with one connection, so that all of its commands reach the same process. */
  async withConnection<Result>(
    { id, addresses }: Node,
    body: (connection: RespConnection) => Promise<Result>,
  ): Promise<Result> {
    const { openConnection } = await import("../../remote/resp.ts");
    const checkIdentity: IdentityCheck = (ask) => checkSherdNode(ask, [id]);
    const address = this.#cluster.at({ host: addresses.host, port: addresses.respPort });
    const connection = await openConnection({ ...address, checkIdentity });
    return body(connection).finally(() => connection.destroy());
  }

  async call(node: Node, command: readonly string[]): Promise<Answer> {
    const reply = await this.withConnection(node, (connection) => connection.call(command));
    return reply instanceof RespError ? { refusal: reply.message.replace(/^ERR /, "") } : { reply };
  }

  /** Like `call`, for a command that replies with a string or an integer. */
  async callForText(node: Node, command: readonly string[]): Promise<TextAnswer> {
    const answer = await this.call(node, command);
    if ("refusal" in answer) return answer;
    const { reply } = answer;
    if (reply instanceof Uint8Array) return { text: Buffer.from(reply).toString() };
    if (typeof reply === "string" || typeof reply === "number") return { text: `${reply}` };
    return { refusal: `${node.name} sent an unexpected reply` };
  }
}

/** The first change of the membership gives a cluster a new id, but the nodes keep theirs. */
const isSameCluster = (known: ClusterStatus, status: ClusterStatus): boolean =>
  known.clusterId === status.clusterId || status.nodes.some(({ id }) => known.nodes.some((node) => node.id === id));

const otherClusterAt = ({ name }: StatusSource): SherdError =>
  new SherdError("SHERD_PEER_OTHER_CLUSTER", `${name} now belongs to another cluster.`, {
    advice: "No node of the cluster that this command began with replies. Check the addresses with `sherd status`.",
  });

export const isConnectionFailure = (error: unknown): error is ClientError | SherdError =>
  error instanceof ClientError || (error instanceof SherdError && error.code === "SHERD_UNREACHABLE");

export const mapLeader = ({ groups }: ClusterStatus): string | undefined =>
  groups.find(({ group }) => group === META_GROUP)?.leader;

/** Returns a node that answers this host. The meta group's leader is preferred, because others may be cut off from it. */
export function nodeForMapChanges(status: ClusterStatus): NodeSummary | undefined {
  const able = status.nodes.filter(answersDirectly);
  return able.find(({ name }) => name === mapLeader(status)) ?? able[0];
}
