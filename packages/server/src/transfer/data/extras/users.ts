import { RespError } from "@sherd/client";
import { latin1Bytes, SherdError, USER_RULES_BYTES_MAX, utf8 } from "../../../core/base/index.ts";
import {
  ADDS_EVENTS,
  changeRules,
  hashPasswordModifier,
  impliedDenials,
  ruleWarnings,
  userName,
  withoutUnsupportedGrants,
} from "../../../core/execution/acl/index.ts";
import { usersProblem } from "../../../core/replication/cluster/index.ts";
import { STAMP_USER } from "../../../daemon/stamp-user.ts";
import { platformSecrets } from "../../../platform/secrets.ts";
import { sentence } from "../../../remote/types.ts";
import { requireList, textOf } from "../store/replies.ts";
import { keyOfEachServer } from "../store/slot-keys.ts";
import type { Store } from "../store/store.ts";
import { withKeptPasswords } from "./kept-passwords.ts";

/** The lines of ACL LIST, which have the hashes of the passwords. */
export async function readUsers(store: Store): Promise<string[]> {
  const reply = await store.call(Buffer.alloc(0), ["ACL", "LIST"]);
  if (!(reply instanceof RespError)) return requireList(reply).map(textOf);
  throw new SherdError("SHERD_OPERATION_FAILED", `reading the users at ${store.name}: ${sentence(reply.message)}`);
}

/** The user as which the store's connections log in. */
export const ownUserOf = (store: Store): string => store.address.credentials?.username ?? "default";

/** The stamp describes the setup folder of one cluster, so it never travels. */
const withoutStamp = (lines: readonly string[]): string[] => lines.filter((line) => line.split(" ")[1] !== STAMP_USER);

/** Like `storeUsers`, for the users of a backup or an export, which may be older than those of a sherd cluster. */
export async function restoreUsers(store: Store, given: readonly string[]): Promise<void> {
  if (given.length === 0 || store.topology.kind !== "sherd") return storeUsers(store, given);
  const { lines, warnings } = withKeptPasswords(withoutStamp(given), await readUsers(store));
  await storeUsers(store, lines);
  for (const warning of warnings) store.notify(`warning: ${warning}\n`);
}

/**
 * Creates or replaces these users, in a Redis Cluster on every master. This must be the last use of the store, because
 * it may change the password or the rights of the store's own user, which therefore comes last. Work that must follow
 * the other users goes into `beforeOwnUser`.
 */
export async function storeUsers(
  store: Store,
  given: readonly string[],
  beforeOwnUser?: () => Promise<void>,
): Promise<void> {
  const lines = withoutStamp(given);
  checkUsers(store, lines);
  const users = lines.map((line) => {
    const [, name = "", ...rules] = line.split(" ");
    if (store.topology.kind === "sherd") {
      for (const warning of ruleWarnings(rules)) store.notify(`warning: user ${utf8(latin1Bytes(name))}: ${warning}\n`);
    }
    return [latin1Bytes(name), ...rulesFor(store, rules).map(latin1Bytes)] as const;
  });
  const own = users.find(([name]) => utf8(name) === ownUserOf(store));
  const keys = store.topology.kind === "cluster" ? keyOfEachServer(store) : [Buffer.alloc(0)];
  const storeOne = async ([name, ...rules]: (typeof users)[number]): Promise<void> => {
    for (const key of keys) {
      const reply = await store.call(key, ["ACL", "SETUSER", name, "reset", ...rules]);
      if (!(reply instanceof RespError)) continue;
      const detail = `storing the user ${utf8(name)} at ${store.name}: ${sentence(reply.message)} All keys were imported.`;
      throw new SherdError("SHERD_OPERATION_FAILED", detail);
    }
  };
  for (const user of users) if (user !== own) await storeOne(user);
  await beforeOwnUser?.();
  if (own !== undefined) await storeOne(own);
  if (lines.length > 0 && store.address.credentials !== undefined) warnOfDefaultUser(store, lines);
}

function checkUsers({ name, topology }: Store, lines: readonly string[]): void {
  if (topology.kind !== "sherd") return;
  const check = new UserCheck();
  for (const line of lines) {
    const problem = check.whyRefused(line);
    if (problem === undefined) continue;
    const detail = `storing the users at ${name}: ${problem}. All keys were imported, but no users.`;
    throw new SherdError("SHERD_OPERATION_FAILED", detail);
  }
}

/** Applies the rules and the limits of sherd's ACL SETUSER to the lines of one ACL LIST. */
export class UserCheck {
  readonly #users: Map<string, { readonly name: string; readonly rules: string }> = new Map();

  whyRefused(line: string): string | undefined {
    const [, name = "", ...given] = line.split(" ");
    if (userName(latin1Bytes(name)) === undefined) return "the name of the user is too long or has invalid characters";
    const refused = (problem: string): string => `the user ${utf8(latin1Bytes(name))} is refused: ${problem}`;
    // ACL LIST has only hashes, but an edited file may have passwords.
    const rules = given.map((rule) => hashPasswordModifier(latin1Bytes(rule), platformSecrets));
    if (` reset ${rules.join(" ")}`.length > USER_RULES_BYTES_MAX)
      return refused(`its rules exceed ${USER_RULES_BYTES_MAX} bytes`);
    const changed = changeRules(undefined, rules);
    if (!("rules" in changed)) return refused(`${changed.problem} (word ${changed.at + 3} of its line in ACL LIST)`);
    this.#users.set(name, { name, rules: changed.rules });
    const problem = usersProblem([...this.#users.values()]);
    return problem && refused(problem);
  }
}

/** Leaves out the rules of another kind of server that this one would refuse, where that allows nothing more. */
export function rulesFor({ topology }: Store, given: readonly string[]): string[] {
  const rules = topology.kind === "sherd" ? withoutUnsupportedGrants(given) : given;
  const needless = new Set(topology.kind === "sherd" ? [] : [ADDS_EVENTS, ...rules.flatMap(impliedDenials)]);
  // A user and a selector begin with all databases, and only Valkey 9.1 and later list that.
  return rules.filter((rule) => rule !== "alldbs" && !needless.has(rule));
}

/** Call this if the target took a password. Its operator must learn what now happens to clients that have none. */
function warnOfDefaultUser({ name, notify }: Store, lines: readonly string[]): void {
  const rules = lines.find((line) => line.startsWith("user default "))?.split(" ");
  if (rules === undefined)
    notify(
      `warning: ${name} keeps its own user \`default\`, so it may refuse the source's clients that have no password. Give them one.\n`,
    );
  else if (rules.includes("on") && rules.includes("nopass"))
    notify(
      `warning: like the source, ${name} accepts the user \`default\` without a password. To require one, send \`ACL SETUSER default >PASSWORD\`.\n`,
    );
}
