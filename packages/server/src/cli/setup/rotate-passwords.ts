import * as folders from "../../setup/index.ts";
import type { NodeSummary } from "../../status/status-summary.ts";
import { type Answer, isConnectionFailure } from "../admin/client.ts";
import { Refusal } from "../admin/outcome.ts";
import { passwordsIn } from "../admin/passwords.ts";
import { pollUntil } from "../admin/poll.ts";
import { type Change, callCluster, clusterPasswords, type OpenSetup } from "./step.ts";

/** A user that the cluster lacks, such as a deleted one, changes only in the folders. */
export async function beginRotation(open: OpenSetup, users: readonly string[]): Promise<Change> {
  const { setup, command } = open;
  const existing = await clusterPasswords(open);
  return {
    record() {
      for (const user of users) folders.recordNewPassword(setup, user);
    },
    async apply() {
      for (const user of users) {
        if (existing.has(user)) await callCluster(open, ["ACL", "SETUSER", user, `#${newHash(open, user)}`]);
        else open.context.warn(`The cluster has no user ${user}, so only its files get a new password.`);
        folders.handOutPassword(setup, user);
        if (existing.has(user)) folders.recordCreated(setup, user);
        else if (setup.clients.includes(user)) folders.recordUncreated(setup, user);
      }
    },
    report: () => ({
      ok: true,
      users,
      lines: [
        `The cluster accepts a new password for ${users.join(", ")}. The old one works until you finish.`,
        ...handOutLines(open, users),
        "When everything uses the new password, run:",
        `  ${command("rotate", ...users, "--finish")}`,
      ],
    }),
  };
}

const newHash = ({ setup }: OpenSetup, user: string): string => folders.hashOf(folders.nextPassword(setup, user));

function handOutLines({ setup, path }: OpenSetup, users: readonly string[]): string[] {
  const hosts = folders.hostsOf(setup).map(({ name }) => name);
  const installs = [
    ...(users.some((user) => folders.seededUsers(setup).includes(user)) ? hosts : []),
    ...(users.includes(folders.PROXY_USER) ? setup.clients : []),
  ];
  const forUser = (user: string): string[] => {
    if (user === folders.OPERATOR) return [`In each open terminal, run: . ${path(user, "env")}`];
    if (setup.clients.includes(user))
      return [`Restart the application with the REDIS_URL in ${path(user, "app.env")}.`];
    return folders.operatorsOf(setup).includes(user) ? [`Give ${path(user)} to that person again.`] : [];
  };
  return [
    ...(installs.length > 0 ? ["Copy these folders to their hosts, and install them. No node restarts."] : []),
    ...installs.map((name) => `  sudo ${name}/install`),
    ...users.flatMap(forUser),
  ];
}

export async function finishRotation(open: OpenSetup, names: readonly string[], timeoutS: number): Promise<Change> {
  const { setup, command } = open;
  const users = names.filter((user) => folders.isRotating(setup, user));
  const others = names.filter((user) => !users.includes(user));
  const idle = `No rotation of ${others.join(", ")} is in progress. To begin one, run: ${command("rotate", ...others)}`;
  if (users.length === 0) throw new Refusal(idle);
  if (others.length > 0) open.context.warn(idle);
  const interrupted = users.filter((user) => !folders.isHandedOut(setup, user));
  if (interrupted.length > 0)
    throw new Refusal(
      `Nothing was changed. First repeat the interrupted command: ${command("rotate", ...interrupted)}`,
    );
  const existing = await clusterPasswords(open);
  const present = users.filter((user) => existing.has(user));
  const missed: string[] = [];
  let closed = 0;
  return {
    record() {},
    async apply() {
      for (const user of present)
        await callCluster(open, ["ACL", "SETUSER", user, "resetpass", `#${newHash(open, user)}`]);
      // A node that still accepts an old password would let a closed connection back in.
      const { nodes } = open.status;
      const answers = await Promise.all(nodes.map((node) => hasRemoved(open, node, present, timeoutS)));
      missed.push(...nodes.filter((_, at) => !answers[at]).map(({ name }) => name));
      const through = nodes.find((_, at) => answers[at]);
      for (const user of present) {
        const answer = through && (await ask(open, through, ["CLIENT", "KILL", "USER", user, "PASSWORD", "removed"]));
        if (answer !== undefined && "reply" in answer) closed += Number(answer.reply);
        else if (missed.length === 0)
          throw new Refusal(
            `The old password is removed, but connections may remain: ${answer?.refusal}\nRepeat this command.`,
          );
      }
      if (missed.length === 0) for (const user of users) folders.endRotation(setup, user);
    },
    report() {
      const removed = `The old password of ${users.join(", ")} is removed`;
      if (missed.length === 0)
        return {
          ok: true,
          users,
          missed,
          closed,
          lines: [`${removed}. Connections that had used it: ${closed}, now closed.`],
        };
      const problem = `${removed}, but this command has missed ${missed.join(", ")}, where it may still work. Repeat it when those nodes are back, or have been removed.`;
      return { ok: false, users, missed, problem };
    },
  };
}

/** A node that cannot be reached counts as one that refuses. */
const ask = ({ client }: OpenSetup, node: NodeSummary, command: readonly string[]): Promise<Answer> =>
  client.call(node, command).catch((error: unknown) => {
    if (!isConnectionFailure(error)) throw error;
    return { refusal: error.message };
  });

/** Waits until the node accepts only the new passwords. */
async function hasRemoved(
  open: OpenSetup,
  node: NodeSummary,
  users: readonly string[],
  timeoutS: number,
): Promise<boolean> {
  if (node.state === "unreachable") return false;
  const check = async (): Promise<boolean> => {
    const answer = await ask(open, node, ["ACL", "LIST"]);
    if ("refusal" in answer) return false;
    const passwords = passwordsIn(answer.reply);
    return users.every((user) => passwords.get(user)?.join() === newHash(open, user));
  };
  return pollUntil({ timeoutMs: timeoutS * 1_000 }, check, Boolean);
}
