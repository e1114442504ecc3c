/** Computes and records the departure or the replacement of a host. */
import { rmSync } from "node:fs";
import { join } from "node:path";
import { type ClusterFileNode, checkClusterFile } from "../planning/cluster-file.ts";
import { type NamedHost, portsOf, takePorts } from "../planning/host-layout.ts";
import { hostsOf } from "./host-roles.ts";
import { checkHosts } from "./hosts.ts";
import { releaseKey } from "./kept-keys.ts";
import { BACKUP_USER, invalid } from "./names.ts";
import { recordCluster, recordHosts, type Setup } from "./operator-record.ts";

function hostCalled(setup: Setup, name: string): ClusterFileNode {
  const hosts = hostsOf(setup);
  const found = hosts.find((host) => host.name === name);
  if (found !== undefined) return found;
  if (setup.retired.includes(name))
    throw invalid(`The host ${name} is retired. Add one with another name, with \`sherd init --add-host\`.`);
  throw invalid(`The setup has no host called ${name}. It has ${hosts.map((host) => host.name).join(", ")}.`);
}

/** Returns the nodes of the cluster file, after the lines of retired hosts have given up the addresses of the others. */
export function withoutClashes(nodes: readonly ClusterFileNode[], retired: readonly string[]): ClusterFileNode[] {
  const placed = nodes.filter(({ name }) => !retired.includes(name));
  return nodes.map((node) => {
    if (!retired.includes(node.name)) return node;
    const taken = new Set(placed.filter(({ host }) => host === node.host).flatMap(portsOf));
    // A node divides its memory by the number of lines with its machine.
    const moved = taken.size === 0 ? node : { ...node, ...takePorts(node, taken), machine: undefined };
    placed.push(moved);
    return moved;
  });
}

/** Returns the setup after the host has left. Throws SHERD_CONFIG_INVALID. */
export function withoutHost(setup: Setup, name: string): Setup {
  if (setup.retired.includes(name)) return setup;
  hostCalled(setup, name);
  const retired = [...setup.retired, name];
  const [first] = hostsOf({ ...setup, retired });
  if (first === undefined) throw invalid(`${name} is the only host.`);
  return { ...setup, retired, archiver: setup.archiver === name ? first.name : setup.archiver };
}

/** A founder's line must stay in the cluster file, because the nodes compare the founders with those of the bootstrap. */
export function recordRemoval(setup: Setup): void {
  recordHosts(setup);
  const nodes = setup.cluster.nodes.filter(({ name, joined }) => joined !== true || !setup.retired.includes(name));
  recordCluster({ ...setup, cluster: { ...setup.cluster, nodes } });
}

/** Returns the setup in which a host has a new address. Throws SHERD_CONFIG_INVALID. */
export function withHostAt(setup: Setup, { name, host }: NamedHost): Setup {
  const old = hostCalled(setup, name);
  checkHosts([...hostsOf(setup).filter((other) => other !== old), { name, host }], "replace-host");
  const moved = { ...old, host, machine: old.machine === old.host ? host : old.machine };
  const nodes = withoutClashes(
    setup.cluster.nodes.map((node) => (node === old ? moved : node)),
    setup.retired,
  );
  return { ...setup, cluster: checkClusterFile({ ...setup.cluster, nodes }, "The cluster") };
}

/** The successor gets new keys when the folders are derived, and keeps the settings that were edited in the folder. */
export function recordReplacement(setup: Setup, name: string): void {
  for (const stem of [join(setup.directory, name, "node"), join(setup.directory, name, BACKUP_USER)]) {
    for (const ending of ["pem", "key"]) rmSync(`${stem}.${ending}`, { force: true });
    releaseKey(stem);
  }
  recordCluster(setup);
}
