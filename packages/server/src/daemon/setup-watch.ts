import { stat } from "node:fs/promises";
import { dirname, resolve } from "node:path";
import { type Access, DEFAULT_USER, needsNoPassword } from "../core/execution/acl/index.ts";
import type { NodeApi, SetupStatus } from "../core/node/index.ts";
import { readClusterFile } from "../planning/cluster-file.ts";
import { isValidForHost } from "../platform/tls/index.ts";
import { isLoopback } from "./exposure.ts";
import type { NodeConfig } from "./node-config.ts";
import type { NodeTls } from "./tls.ts";

/** Observes how a running node is set up. Files and names are read in the background, so the status never waits. */
export class SetupWatch {
  readonly #config: NodeConfig;
  readonly #node: Pick<NodeApi, "map">;
  readonly #tls: Pick<NodeTls, "clients">;
  readonly #path: string | undefined;
  #resolved: { readonly hosts: string; readonly areLoopback: boolean } | undefined;
  #file: { readonly signature?: string; readonly state: SetupStatus["clusterFile"] } | undefined;
  #isPolling = false;

  constructor(config: NodeConfig, node: Pick<NodeApi, "map">, tls: Pick<NodeTls, "clients">) {
    this.#config = config;
    this.#node = node;
    this.#tls = tls;
    this.#path = operatorFileOf(config);
  }

  /** Only one poll runs at a time, because a disk or a resolver that hangs occupies a thread of the pool. */
  async poll(): Promise<void> {
    if (this.#isPolling) return;
    this.#isPolling = true;
    await this.#resolveHosts();
    const path = this.#path;
    if (path !== undefined && this.#resolved?.areLoopback === false) await this.#readFile(path);
    this.#isPolling = false;
  }

  /** Returns undefined until the node has the current users, which also proves that the cluster has bootstrapped. */
  status({ users, areUsersLoaded }: Pick<Access, "users" | "areUsersLoaded">): SetupStatus | undefined {
    if (!areUsersLoaded) return undefined;
    const { clients } = this.#tls;
    const kinds = [...users.values()]
      .filter(needsNoPassword)
      .map(({ name }) => (name === DEFAULT_USER ? "default" : "other"));
    return {
      isOpen: false,
      isOnLoopback: this.#resolved?.areLoopback,
      withoutPassword: [...new Set(kinds)],
      ownSettings: (["respPortMode", "closeWhenCutOff"] as const).filter((name) => this.#config[name] !== undefined),
      clusterFile: this.#file?.state,
      certificateHasHost: clients && isValidForHost(clients.identity.certificate, this.#config.addresses.host),
    };
  }

  /** The node's own name is not enough, because Debian resolves a host's name to 127.0.1.1 on that host. */
  async #resolveHosts(): Promise<void> {
    const advertised = Array.from(this.#node.map.nodes.values(), ({ addresses }) => addresses.host);
    const distinct = [...new Set([this.#config.addresses.host, ...advertised])];
    const hosts = distinct.join(" ");
    if (hosts === this.#resolved?.hosts) return;
    let areLoopback = true;
    for (const host of distinct) areLoopback &&= await isLoopback(host);
    this.#resolved = { hosts, areLoopback };
  }

  async #readFile(path: string): Promise<void> {
    const stats = await stat(path, { bigint: true }).catch(() => undefined);
    // A pipe cannot be read again.
    if (stats?.isFile() === false) return;
    const signature = stats && `${stats.ino}:${stats.size}:${stats.ctimeNs}`;
    if (signature === undefined) this.#file = { state: "unreadable" };
    else if (signature !== this.#file?.signature) {
      const state = stateOfFile(path, this.#config.name);
      this.#file = state === "unreadable" ? { state } : { signature, state };
    }
  }
}

/** `sherd start`, host agents and embedding generate a cluster file beside the data, so the two are lost together. */
function operatorFileOf({ clusterFile, dataDirectory, supervised, patient }: NodeConfig): string | undefined {
  if (clusterFile === undefined) return undefined;
  const path = resolve(clusterFile);
  const isGenerated = supervised === true && (patient === true || dirname(path) === dirname(dataDirectory));
  return isGenerated ? undefined : path;
}

/** A membership marker does not count, because it is lost together with the data. */
function stateOfFile(path: string, node: string): SetupStatus["clusterFile"] {
  try {
    const { begun, nodes } = readClusterFile(path);
    // A node that has joined by a token cannot bootstrap from a file that does not list it.
    if (!nodes.some(({ name }) => name === node)) return undefined;
    return begun === true || nodes.some(({ joined }) => joined === true) ? "begun" : "not-begun";
  } catch {
    // The parser also throws errors of its own, and no edit of the file may stop a running node.
    return "unreadable";
  }
}
