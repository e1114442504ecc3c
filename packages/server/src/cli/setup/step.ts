/** The step that every subcommand of `sherd setup` takes. */

import { existsSync } from "node:fs";
import { join, resolve } from "node:path";
import { SherdError } from "../../core/base/index.ts";
import { STAMP_USER } from "../../daemon/stamp-user.ts";
import type { ClusterFileNode } from "../../planning/cluster-file.ts";
import { userPath } from "../../platform/user-path.ts";
import type { ClusterFacts, Context, Mismatch, Setup } from "../../setup/index.ts";
import * as folders from "../../setup/index.ts";
import type { ClusterStatus } from "../../status/status-summary.ts";
import { type AdminClient, adminClient, nodeForMapChanges } from "../admin/client.ts";
import { type Outcome, Refusal, runAdminCommand } from "../admin/outcome.ts";
import { passwordsIn } from "../admin/passwords.ts";
import { DIRECTORY_DEFAULT, type SetupOptions } from "./options.ts";

/** The directory of a setup, which need not exist. */
export interface SetupPlace {
  readonly context: Context;
  /** Returns a path below the setup's directory, quoted for a shell. */
  path(...names: string[]): string;
  /** Returns the command line `sherd setup WORDS` for this directory. */
  command(...words: string[]): string;
}

export interface Connected {
  readonly client: AdminClient;
  readonly status: ClusterStatus;
}

/** A setup, and its running cluster, to which `client` logs in with the folder's own credentials. */
export interface OpenSetup extends SetupPlace, Connected {
  /** The setup before the change. */
  readonly setup: Setup;
}

/** Each part must be safe to repeat, so that repeating an interrupted command completes it. */
export interface Change {
  /** Writes the intent and any new secret into the operator's folder. */
  record(): unknown;
  /** Changes the cluster. It gets the setup as it is recorded now. The folders are derived afterwards. */
  apply(setup: Setup): unknown;
  /** Says what has been done, and which commands come next. */
  report(setup: Setup): Outcome | Promise<Outcome>;
}

/** Runs a subcommand. `plan` must have no effect, and may throw a Refusal. A stale copy of the setup never gets to it. */
export function runSetupStep(
  options: SetupOptions,
  plan: (open: OpenSetup) => Change | Promise<Change>,
): Promise<void> {
  return runAdminCommand(options, async () => {
    const open = await openSetup(options);
    const { context } = open;
    const facts = await clusterFacts(open);
    const mismatch = folders.mismatchOf(open.setup, facts);
    if (mismatch !== undefined) throw mismatchRefusal(open, mismatch);
    const change = await plan(open);
    return folders.writing(context.directory, async () => {
      await stampCluster(open, facts.stamps);
      await change.record();
      await change.apply(folders.readRecord(context.directory));
      const { setup } = await folders.derive(folders.readRecord(context.directory), context, false);
      return change.report(setup);
    });
  });
}

export function setupPlace({ directory }: SetupOptions): SetupPlace {
  const warn = (warning: string): void => void process.stderr.write(`warning: ${warning}\n`);
  const context = { directory: resolve(userPath(directory)), nowMs: Date.now(), warn };
  const shown = /^[~-]/.test(directory) ? context.directory : directory;
  const path = (...names: string[]): string => folders.shellWord(join(shown, ...names));
  const where = directory === DIRECTORY_DEFAULT ? [] : ["--directory", path()];
  const command = (...words: string[]): string => ["sherd setup", ...words, ...where].join(" ");
  return { context, path, command };
}

/** Connects to the cluster of a setup, and does not check whether this copy of the setup is the current one. */
async function openSetup(options: SetupOptions): Promise<OpenSetup> {
  const place = setupPlace(options);
  const { context, path } = place;
  const setup = folders.readRecord(context.directory);
  // An interrupted round may have left the operator's own certificate, or the folders to be installed, incomplete.
  if (folders.caRoundOf(setup) !== undefined)
    await folders.writing(context.directory, () => folders.derive(setup, { ...context, warn() {} }, false));
  const file = (name: string): string => folders.operatorPath(setup, name);
  const certificate = existsSync(file("operator.pem")) ? { cert: file("operator.pem"), key: file("operator.key") } : {};
  const login = { user: folders.OPERATOR, password: folders.passwordOf(setup, folders.OPERATOR) };
  const client = adminClient({ url: folders.urlOf(setup), ...login, ca: file("ca.pem"), ...certificate }, "changes");
  const status = await client.status().catch((cause: unknown) => {
    if (!(cause instanceof SherdError) || cause.code === "SHERD_UNREACHABLE") throw cause;
    const advice = `The credentials are those in ${path("operator")}. If another copy of the setup has rotated them, use that copy.`;
    throw new SherdError(cause.code, cause.detail, { cause, advice });
  });
  return { ...place, setup, client, status };
}

const staleCopy = ({ path }: OpenSetup): Refusal =>
  new Refusal(
    `Nothing was changed: ${path()} is out of date, because another copy of it has changed the cluster since. Use that copy.`,
  );

export function mismatchRefusal(open: OpenSetup, mismatch: Mismatch): Refusal {
  const { path } = open;
  if (mismatch.kind === "missed-change") return staleCopy(open);
  const why =
    mismatch.kind === "missed-host"
      ? `lacks the member ${mismatch.host}. Use the copy that has added it. Only if there is none, run \`sherd init ${path()} --add-host ${mismatch.host}=ADDRESS\`.`
      : "belongs to another cluster than the one at its addresses. Use the copy from which that cluster was installed, or follow docs/guide/lost-setup.md.";
  return new Refusal(`Nothing was changed: ${path()} ${why}`);
}

function askCluster({ client, status }: Connected, command: readonly string[]): ReturnType<AdminClient["call"]> {
  const node = nodeForMapChanges(status);
  if (node === undefined) throw new Refusal("No node answers this host. Check the cluster with `sherd status`.");
  return client.call(node, command);
}

const failure = (refusal: string): Refusal =>
  new Refusal(`The cluster has answered: ${refusal}\nCheck it with \`sherd status\`, and then repeat this command.`);

/** Sends a command to one node, and throws a Refusal if the reply is an error. */
export async function callCluster(open: Connected, command: readonly string[]): Promise<unknown> {
  const answer = await askCluster(open, command);
  if ("refusal" in answer) throw failure(answer.refusal);
  return answer.reply;
}

/** Returns the hashes of the passwords of each user. */
export async function clusterPasswords(open: OpenSetup): Promise<Map<string, string[]>> {
  return passwordsIn(await callCluster(open, ["ACL", "LIST"]));
}

const clusterStamps = async (open: OpenSetup): Promise<string[]> =>
  (await clusterPasswords(open)).get(STAMP_USER) ?? [];

/** A node whose successor has joined is listed as `NAME (replaced)` until its replicas have moved. */
export const membersOf = ({ nodes }: ClusterStatus): ClusterFileNode[] =>
  nodes
    .filter(({ name, leaving }) => leaving !== "removing" && !name.includes(" "))
    .map(({ name, addresses, zone, machine, isMachineAssumed }) => ({
      name,
      ...addresses,
      zone,
      machine: isMachineAssumed ? undefined : machine,
    }));

export const clusterFacts = async (open: OpenSetup): Promise<ClusterFacts> => ({
  firstId: open.status.firstClusterId ?? open.status.clusterId,
  stamps: await clusterStamps(open),
  members: membersOf(open.status).map(({ name }) => name),
});

/** Replaces the stamps that were read. Removing a hash fails if it is gone, so of two copies at most one succeeds. */
export async function stampCluster(open: OpenSetup, read: readonly string[]): Promise<void> {
  const { stamp, withdraw } = folders.addStamp(open.setup, open.context.nowMs);
  const answer = await askCluster(open, [
    "ACL",
    "SETUSER",
    STAMP_USER,
    "off",
    ...read.map((one) => `!${one}`),
    `#${stamp}`,
  ]);
  if ("refusal" in answer && !answer.refusal.startsWith("Error in ACL SETUSER")) throw failure(answer.refusal);
  // The first stamp replaces none, so of two copies that race for it, the one that the cluster lists first wins.
  const [first, ...later] = "refusal" in answer ? [] : await clusterStamps(open);
  if (first === stamp) return;
  if (later.includes(stamp)) await callCluster(open, ["ACL", "SETUSER", STAMP_USER, `!${stamp}`]);
  withdraw();
  throw staleCopy(open);
}
