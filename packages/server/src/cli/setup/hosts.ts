/** `sherd setup remove-host` and `replace-host`. */

import { SherdError } from "../../core/base/index.ts";
import type { Setup } from "../../setup/index.ts";
import * as folders from "../../setup/index.ts";
import { allGroupsOf, type ClusterStatus, type NodeSummary } from "../../status/status-summary.ts";
import { Refusal } from "../admin/outcome.ts";
import { pollUntil } from "../admin/poll.ts";
import { changeMembership } from "../cluster/members.ts";
import type { Change, OpenSetup } from "./step.ts";

const refusal = (why: string): Refusal => new Refusal(`Nothing was changed: ${why}`);
const namesOf = (nodes: readonly { readonly name: string }[]): string => nodes.map(({ name }) => name).join(", ");

/** A group that has a quorum elects a leader within this time. */
const ELECTION_MS_MAX = 5_000;
const hasLeaders = (status: ClusterStatus): boolean => allGroupsOf(status).every(({ leader }) => leader !== undefined);

/** The data of a group without a leader may exist only on the host that is to be given up. */
async function checkQuorums({ status, client }: OpenSetup): Promise<void> {
  if (hasLeaders(status)) return;
  if (hasLeaders(await pollUntil({ timeoutMs: ELECTION_MS_MAX }, () => client.status(), hasLeaders))) return;
  throw refusal(
    "a shard or the cluster map has no leader. Start the hosts that still have their data, and repeat this command. If a quorum is lost for good, first follow docs/guide/runbook.md, Recovering from a lost quorum.",
  );
}

async function checkRemovable(open: OpenSetup, node: NodeSummary): Promise<void> {
  const { status, command, path } = open;
  await checkQuorums(open);
  const others = status.nodes.filter((other) => other !== node && other.leaving === undefined);
  const { replicas } = status.replication;
  if (others.length < replicas) {
    const replace = node.isRunning ? "" : `, or run \`${command("replace-host", `${node.name}=ADDRESS`)}\``;
    throw refusal(
      `without ${node.name}, too few hosts would remain for ${replicas} replicas. First add one with \`sherd init ${path()} --add-host\` and install it${replace}.`,
    );
  }
  const down = others.filter(({ isRunning }) => !isRunning);
  if (node.isRunning && down.length > 0)
    throw refusal(
      `the cluster needs ${node.name} while other hosts are down. First start, replace or remove ${namesOf(down)}.`,
    );
}

export async function removal(open: OpenSetup, name: string): Promise<Change> {
  const { status, setup: before } = open;
  const after = folders.withoutHost(before, name);
  const node = status.nodes.find((one) => one.name === name);
  const mustRemove = node !== undefined && node.leaving !== "removing";
  if (mustRemove) await checkRemovable(open, node);
  return {
    // The folder must not retire a host that the cluster refuses to remove, and has no new secret to keep.
    record: () => {},
    async apply() {
      if (mustRemove) await changeMembership(open.client, ["REMOVE-NODE", name]);
      folders.recordRemoval(after);
    },
    report(setup) {
      const lines = [`${name} is retired, and its replicas move to the other hosts.`, ...nextSteps(open, setup)];
      if (node?.isRunning === true)
        lines.push(
          `Leave ${name} running until \`sherd wait --ready\` has returned. Then shut it down, and erase its disk.`,
        );
      return { ...fieldsOf(setup, name), lines };
    },
  };
}

export async function replacement(open: OpenSetup, text: string): Promise<Change> {
  const { status, command, path } = open;
  const [wanted, ...more] = folders.parseHosts(text, "replace-host");
  if (wanted === undefined || more.length > 0 || !text.includes("="))
    throw new SherdError("SHERD_CONFIG_INVALID", "replace-host takes one NAME=HOST, such as a=10.0.0.4.");
  const { name, host } = wanted;
  const after = folders.withHostAt(open.setup, wanted);
  const node = status.nodes.find((one) => one.name === name);
  const otherwise = `Run \`sherd init ${path()} --add-host\` with another name, install that host, and then run \`${command("remove-host", name)}\`.`;
  if (node === undefined || node.leaving === "removing")
    throw refusal(`${name} is not a member that can be replaced. ${otherwise}`);
  const isDone = node.state !== "unreachable" && node.addresses.host === host;
  if (node.isRunning && !isDone)
    throw refusal(
      `${name} is running, or was a few seconds ago. To move a running host, add the new one first. ${otherwise}`,
    );
  if (!isDone) await checkQuorums(open);
  return {
    record: () => {},
    async apply() {
      if (isDone) return folders.recordCluster(after);
      await changeMembership(open.client, ["REPLACE-NODE", name]);
      folders.recordReplacement(after, name);
    },
    report(setup) {
      const first = isDone
        ? `${name} already runs on ${host}.`
        : `${name} can now rejoin from ${host}, with an empty disk.`;
      return { ...fieldsOf(setup, name), lines: [first, ...nextSteps(open, setup, name)] };
    },
  };
}

function fieldsOf(setup: Setup, host: string): { ok: true; [field: string]: unknown } {
  const hosts = folders.hostsOf(setup).map(({ name }) => name);
  return { ok: true, host, hosts, retired: setup.retired, archivers: folders.archiversOf(setup) };
}

/** A successor comes first, so that the cluster has all its replicas before any service restarts. */
function nextSteps({ path, setup: before }: OpenSetup, setup: Setup, successor?: string): string[] {
  const hosts = folders
    .hostsOf(setup)
    .toSorted((one, other) => Number(other.name === successor) - Number(one.name === successor));
  const { archiver, backup } = setup;
  const needsStorage = !folders.isBucket(backup.location) && (archiver !== before.archiver || archiver === successor);
  return [
    ...(needsStorage
      ? [
          `The backup will run on ${archiver}. First mount its storage there at ${backup.location}, and on no other host.`,
        ]
      : []),
    "Read the new addresses here:",
    `  . ${path("operator", "env")}`,
    "Copy each folder to its hosts, and install them in this order. Run `sherd wait --ready` after each.",
    ...hosts.map(({ name, host }) => `  sudo ${name}/install    # on ${host}`),
    ...setup.clients.map((name) => `  sudo ${name}/install`),
  ];
}
