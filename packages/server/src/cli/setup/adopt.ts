/** `sherd setup adopt`. It has no setup to open, so it logs in as the user of `sherd acl rescue`. */

import { join, resolve } from "node:path";
import { SherdError } from "../../core/base/index.ts";
import { socketText } from "../../daemon/ports.ts";
import { STAMP_USER } from "../../daemon/stamp-user.ts";
import { userPath } from "../../platform/user-path.ts";
import type { Findings, InstalledHost, Setup } from "../../setup/index.ts";
import * as folders from "../../setup/index.ts";
import { adminClient } from "../admin/client.ts";
import { type Outcome, Refusal } from "../admin/outcome.ts";
import type { SetupOptions } from "./options.ts";
import { type Connected, callCluster, membersOf, type SetupPlace, setupPlace, stampCluster } from "./step.ts";

export interface AdoptOptions extends SetupOptions {
  readonly backup?: string;
  readonly clients?: string;
}

async function connect({ directory, cluster, login }: InstalledHost): Promise<Connected> {
  const url = `rediss://${cluster.nodes.map(({ host, respPort }) => socketText(host, respPort)).join(",")}`;
  const [ca, cert, key] = [join(directory, "ca.pem"), join(directory, "node.pem"), join(directory, "node.key")];
  const client = adminClient({ url, ...login, ca, cert, key }, "changes");
  const status = await client.status().catch((cause: unknown) => {
    if (!(cause instanceof SherdError) || cause.code !== "SHERD_NOT_ADMITTED") throw cause;
    const advice = `Run \`sherd acl rescue --json\` again, and save its output as ${join(directory, "rescue.json")}.`;
    throw new SherdError(cause.code, cause.detail, { cause, advice });
  });
  return { client, status };
}

async function rulesOfUsers(connected: Connected): Promise<Findings["users"]> {
  const lines = (await callCluster(connected, ["ACL", "LIST"])) as Uint8Array[];
  return new Map(
    lines.map((line) => {
      const [, name = "", ...rules] = Buffer.from(line).toString().split(" ");
      return [name, rules];
    }),
  );
}

function backupOf({ context }: SetupPlace, host: InstalledHost, given: string | undefined): Findings["backup"] {
  if (given === undefined && host.backup !== undefined) return host.backup;
  if (given !== undefined && host.backup === undefined)
    return folders.parseBackupLocation(given, process.env, context.warn);
  const detail =
    given === undefined
      ? `${host.directory} has no backup.env. Copy the files of a host that runs sherd-archive. Only if none is left, pass --backup.`
      : `${host.directory} has a backup.env. Leave out --backup.`;
  throw new SherdError("SHERD_CONFIG_INVALID", detail);
}

export async function adopt(copy: string, options: AdoptOptions): Promise<Outcome> {
  const place = setupPlace(options);
  const { context, path } = place;
  const host = folders.readInstalledHost(resolve(userPath(copy)));
  const lostStamps = folders.interruptedAdoption(context.directory, host);
  const backup = backupOf(place, host, options.backup);
  const connected = await connect(host);
  const users = await rulesOfUsers(connected);
  const stamps = (users.get(STAMP_USER) ?? []).flatMap((rule) => (rule.startsWith("#") ? [rule.slice(1)] : []));
  return folders.writing(context.directory, async () => {
    const clients = options.clients?.split(",").map((name) => name.trim());
    const findings = { host, backup, members: membersOf(connected.status), users, clients, stamps };
    if (lostStamps === undefined) await folders.recordAdoption(context.directory, findings, context.nowMs);
    const setup = folders.readRecord(context.directory);
    if (!stamps.every((stamp) => (lostStamps ?? stamps).includes(stamp) || folders.hasStamp(setup, stamp)))
      throw new Refusal(
        `Nothing was changed: another setup has changed the cluster since ${path()} was begun. Use that one.`,
      );
    await stampCluster({ ...place, ...connected, setup }, stamps);
    for (const user of folders.usersOf(setup))
      await callCluster(connected, ["ACL", "SETUSER", user, ...folders.adoptedRules(setup, user, users.has(user))]);
    await folders.derive(setup, context, false);
    await callCluster(connected, ["ACL", "DELUSER", host.login.user]);
    folders.endAdoption(setup);
    return report(
      place,
      setup,
      [...users.keys()].filter((name) => ![host.login.user, STAMP_USER, "default"].includes(name)),
    );
  });
}

function report({ path, command }: SetupPlace, setup: Setup, existing: readonly string[]): Outcome {
  const users = folders.usersOf(setup);
  const otherUsers = existing.filter((name) => !users.includes(name));
  const hosts = folders.hostsOf(setup).map(({ name }) => name);
  const people = folders.operatorsOf(setup).map((name) => path(name));
  const lines = [
    `Wrote ${path()}, which replaces all earlier copies. Keep it private, and keep a copy away from the hosts.`,
    `These users have new passwords beside their old ones: ${users.join(", ")}.`,
    ...(otherUsers.length > 0
      ? [`These have no folder, and are unchanged: ${otherUsers.map((name) => JSON.stringify(name)).join(", ")}.`]
      : []),
    `  . ${path("operator", "env")}`,
    "Round 1 of 3 of a new CA has begun. Copy each folder to its hosts, and install it on one host at a time:",
    ...[...hosts, ...setup.clients].map((name) => `  sudo ${name}/install`),
    ...(people.length > 0 ? [`After round 1, give these folders to their operators: ${people.join(" ")}`] : []),
    "Then go on with the next round:",
    `  ${command("rotate", "ca")}`,
    "After the last one, restart each application with the REDIS_URL in its app.env, and remove the old passwords:",
    `  ${command("rotate", ...users, "--finish")}`,
  ];
  return { ok: true, hosts, retired: setup.retired, archivers: folders.archiversOf(setup), users, otherUsers, lines };
}
