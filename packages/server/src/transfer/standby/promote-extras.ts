/* The users and settings that a promotion brings on request. */
import { RespError } from "@sherd/client";
import { latin1Bytes, utf8 } from "../../core/base/index.ts";
import { userLine } from "../../core/execution/acl/index.ts";
import type { ClusterMap } from "../../core/replication/cluster/index.ts";
import { isClusterOfInit, SERVICE_USERS, STAMP_USER } from "../../daemon/stamp-user.ts";
import { bulksOf, type Command, ownUserOf, rulesFor, type Store } from "../data/index.ts";
import { mustReachAllNodes, parametersIn } from "../restore/parameters.ts";
import { differing, type Setting, settingsIn } from "../restore/settings.ts";
import { ANY_KEY, callOrThrow, notPromoted, refused } from "./promote-errors.ts";

/** A command that ends with this word is checked up to it, and then fails without any effect. */
const INVALID_WORD = "sherd-promotion-check";
/** Redis refuses a rule for a command that it does not have. */
const SHERD_RULES = / [+-]sherd\.[^\s)]+/g;
/**
 * In a cluster of `sherd init`, these users belong to the site, and a promotion leaves them as they are. With the source's
 * passwords, the target's archiver and its setup folder would be locked out. The proxies move with their applications.
 */
const SITE_USERS: readonly string[] = [SERVICE_USERS.operator, SERVICE_USERS.backup];

export interface Wanted {
  readonly users: boolean;
  /** The target's users that the source lacks are deleted. Otherwise they stay, because a site may have its own. */
  readonly exactUsers: boolean;
  readonly settings: boolean;
}

export interface PromotedExtras {
  /** Lines of ACL LIST. */
  readonly users: readonly string[];
  /** The target's users that the source lacks. */
  readonly otherUsers: readonly string[];
  /** The target's users that stay as they are, whatever the source has. */
  readonly keptUsers: readonly string[];
  /** The settings in which the target differs. */
  readonly settings: readonly Setting[];
  /** The parameters that the source has stored for all nodes. */
  readonly parameters: readonly Setting[];
}

async function mustAccept(target: Store, what: string, command: Command): Promise<void> {
  const reply = await target.call(ANY_KEY, command);
  if (
    reply instanceof RespError &&
    (reply.kind !== "ERR" || /unknown command '/.test(reply.message) || !reply.message.includes(INVALID_WORD))
  )
    throw refused(target, what, reply);
}

/** Throws unless the target will accept the commands that open it for writes. It changes nothing. */
export async function mustAllowOpening(target: Store, wanted: Wanted, hasHeldTtls: boolean): Promise<void> {
  if (target.topology.kind === "sherd") await mustAccept(target, "CONFIG SET", ["CONFIG", "SET", INVALID_WORD, ""]);
  else if (wanted.settings)
    throw notPromoted(`${target.name} is not a sherd cluster, so it has other settings.`, "Leave out --settings.");
  if (wanted.exactUsers) await callOrThrow(target, "ACL", "DELUSER", INVALID_WORD);
  if (!hasHeldTtls) return;
  await callOrThrow(target, "EVAL", "return 1", "0");
  await callOrThrow(target, "SCAN", "0");
}

const userNamesAt = async (target: Store): Promise<string[]> =>
  bulksOf(await callOrThrow(target, "ACL", "USERS")).map((name) => utf8(name));

const nameIn = (line: string): string => utf8(latin1Bytes(line.split(" ")[1] ?? ""));

/** Returns an archived map, and throws if it lacks the wanted users. */
export function withArchivedUsers(map: ClusterMap, wanted: Wanted): ClusterMap {
  if (!wanted.users || (map.users?.list.length ?? 0) > 0) return map;
  throw notPromoted(
    "The archive has no users: the source had none, or the archiver ran without --users.",
    "Leave out --users and --exact-users.",
  );
}

/** Takes the wanted parts from the source's map, and throws unless the target will accept the users. */
export async function checkedExtras(target: Store, map: ClusterMap, wanted: Wanted): Promise<PromotedExtras> {
  const present = wanted.users ? await userNamesAt(target) : [];
  const keptUsers = target.topology.kind === "sherd" && isClusterOfInit(present) ? SITE_USERS : [];
  const stored = wanted.users ? (map.users?.list ?? []).filter(({ name }) => !keptUsers.includes(name)) : [];
  const lines = stored.map(({ name, rules }) =>
    userLine({ name, rules: rulesFor(target, rules.split(" ")).join(" ") }),
  );
  const users = target.topology.kind === "sherd" ? lines : lines.map((line) => line.replaceAll(SHERD_RULES, ""));
  for (const line of users) {
    const [, name = "", ...rules] = line.split(" ");
    const words = [name, "reset", ...rules, INVALID_WORD].map(latin1Bytes);
    await mustAccept(target, `the user ${name}`, ["ACL", "SETUSER", ...words]);
  }
  const known = new Set(["default", STAMP_USER, ...keptUsers, ...users.map(nameIn)]);
  const otherUsers = present.filter((name) => !known.has(name));
  const hasEnabledUser = users.some((line) => line.split(" ").includes("on", 2));
  if (wanted.exactUsers && !hasEnabledUser && otherUsers.includes(ownUserOf(target)))
    throw notPromoted(
      `The source has no enabled user of its own, so deleting ${ownUserOf(target)} could lock everyone out of ${target.name}.`,
      "Use --users instead of --exact-users.",
    );
  if (!wanted.settings) return { users, otherUsers, keptUsers, settings: [], parameters: [] };
  const current = settingsIn(await callOrThrow(target, "CONFIG", "GET", "*"));
  const parameters = parametersIn(map.parameters);
  await mustReachAllNodes(target, parameters, "Remove the cause, or leave out --settings.");
  return { users, otherUsers, keptUsers, settings: differing(map.settings ?? {}, current), parameters };
}
