import { failsJsonChecksum, SherdError, utf8, utf8Bytes, withJsonChecksum } from "../core/base/index.ts";
import type { Disk, Env } from "../core/env/index.ts";
import { enforcedUser, needsNoPassword } from "../core/execution/acl/index.ts";
import type { Node, NodeApi, NodeStatus } from "../core/node/index.ts";
import { isUserList, type UserList, usersProblem } from "../core/replication/cluster/index.ts";
import type { NodeConfig } from "./node-config.ts";
import {
  type ConfiguredUsers,
  editsBetween,
  type Merged,
  mergeEdits,
  nextRecord,
  type UserEdit,
} from "./user-edits.ts";
import { ignoredUsersWarning, namesText } from "./users.ts";

type Problem = NodeStatus["problems"][number];

/** This file has the users of the settings with which the node last ran. */
const FILE = "configured-users";
const FORMAT = 1;

export interface UsersWatchDeps {
  readonly configured: ConfiguredUsers;
  /** See `reliesOnPasswords`. */
  readonly reliesOnPasswords: boolean;
  readonly disk: Pick<Disk, "readFile" | "writeFile">;
  readonly node: Pick<NodeApi, "map" | "mapIsCurrent" | "changeUsers" | "recordEvent" | "warnRateLimited">;
  readonly log: Env["log"];
  readonly fatal: (error: Error) => never;
  readonly onProblems: (problems: readonly Problem[]) => void;
}

/**
 * Compares the users of a node's settings with those of the cluster. An edit since the node's last start is stored in the
 * cluster before the node is ready, or ends the node if it conflicts. Any other difference is only reported, because the
 * cluster's users are the newer ones.
 */
export class UsersWatch {
  readonly #deps: UsersWatchDeps;
  readonly #record: ConfiguredUsers;
  #edits: readonly UserEdit[];
  #isChanging = false;
  #reported: { readonly users: UserList | undefined; readonly problems: readonly Problem[] } | undefined;

  /** Throws SHERD_DATA_FORMAT if the record is unreadable. */
  constructor(deps: UsersWatchDeps) {
    this.#deps = deps;
    const { configured, disk } = deps;
    const bytes = disk.readFile(FILE);
    // Without a record, the settings may be older than the cluster's users, so they count as unchanged.
    const before = bytes === undefined ? configured : decode(bytes);
    this.#edits = editsBetween(before, configured);
    this.#record = nextRecord(before, configured);
    const isRecorded = bytes !== undefined && before.hasAclFile === configured.hasAclFile;
    if (this.#edits.length === 0 && !isRecorded) this.#save();
    this.onMap();
  }

  /** Call this with every tick. It does nothing unless an edit is pending. */
  poll(): void {
    const { users } = this.#deps.node.map;
    // Version 0 stands for this node's own users, which the cluster has not stored yet.
    const isKnown = this.#deps.node.mapIsCurrent && users !== undefined && users.version > 0;
    if (this.#edits.length > 0 && isKnown && !this.#isChanging) this.#apply(users);
  }

  onMap(): void {
    const { users } = this.#deps.node.map;
    if (this.#reported === undefined || this.#reported.users !== users) this.#report(users);
  }

  /** If the change fails or meets a conflict, the next poll starts over. */
  #apply(users: UserList): void {
    const { node, fatal } = this.#deps;
    let merged = mergeEdits(this.#edits, users.list);
    if (merged.conflicts.length > 0) fatal(conflictError(merged.conflicts));
    if (merged.changed.length === 0) return this.#finish(merged);
    const problem = usersProblem(merged.list);
    if (problem !== undefined) fatal(new SherdError("SHERD_CONFIG_INVALID", `aclFile cannot take effect: ${problem}.`));
    const text = `an edit of requirePass or aclFile has changed ${namesText(merged.changed)}`;
    this.#isChanging = true;
    node.changeUsers(
      (inForce) => {
        merged = mergeEdits(this.#edits, inForce);
        return merged.conflicts.length > 0 ? inForce : merged.list;
      },
      (reply) => {
        this.#isChanging = false;
        if (reply.type === "error") {
          const warning = `the edit of requirePass or aclFile is not stored yet: ${reply.text}`;
          return node.warnRateLimited(warning, warning, {});
        }
        if (merged.conflicts.length > 0) return;
        if (merged.changed.length > 0) node.recordEvent({ kind: "users", text });
        this.#finish(merged);
      },
    );
  }

  #finish({ kept }: Merged): void {
    if (kept.length > 0) {
      const text = `the edit of requirePass or aclFile leaves the old access of ${namesText(kept)} in place, because ACL SETUSER has changed the passwords too. When no client needs it, remove it with \`ACL SETUSER NAME <PASSWORD\` or ACL DELUSER`;
      this.#deps.log("warn", text);
    }
    this.#save();
    this.#edits = [];
    this.#report(this.#deps.node.map.users);
  }

  #save(): void {
    this.#deps.disk.writeFile(FILE, withJsonChecksum(utf8Bytes(JSON.stringify({ format: FORMAT, ...this.#record }))));
  }

  #report(users: UserList | undefined): void {
    const problems = this.#edits.length > 0 ? [EDIT_PENDING] : this.#problemsWith(users);
    for (const { text, unready } of problems) {
      if (!unready && this.#reported?.problems.some((before) => before.text === text) !== true)
        this.#deps.log("warn", text);
    }
    this.#reported = { users, problems };
    this.#deps.onProblems(problems);
  }

  #problemsWith(users: UserList | undefined): Problem[] {
    if (users === undefined) return [];
    const { configured, reliesOnPasswords } = this.#deps;
    const problems: Problem[] = [];
    const ignored = ignoredUsersWarning(configured.list, users.list);
    if (ignored !== undefined) problems.push({ kind: "setting-ignored", unready: false, text: ignored });
    if (reliesOnPasswords && users.list.some((user) => needsNoPassword(enforcedUser(user, configured.list))))
      problems.push(USER_LOCKED);
    return problems;
  }
}

export function watchUsers(
  {
    users: list = [],
    hasAclFile = false,
    reliesOnPasswords,
    fatal,
  }: NodeConfig & { readonly reliesOnPasswords: boolean },
  { node, disk, env }: { readonly node: Node; readonly disk: Disk; readonly env: Env },
): UsersWatch {
  const watch = new UsersWatch({
    configured: { list, hasAclFile: hasAclFile && list.length > 0 },
    reliesOnPasswords,
    disk,
    node,
    log: env.log,
    fatal,
    onProblems(problems) {
      node.components.collector.daemonProblems = problems;
    },
  });
  node.onMap(() => watch.onMap());
  return watch;
}

const EDIT_PENDING: Problem = {
  kind: "setting-pending",
  unready: true,
  text: "the edit of requirePass or aclFile takes effect when the cluster map has a quorum",
};

/** The text names no user, because that name is enough to log in on a node that admits the user. */
const USER_LOCKED: Problem = {
  kind: "user-locked",
  unready: false,
  text: "nobody can log in as a user that `ACL LIST` shows with `on nopass`, because other hosts can reach this node without a certificate. Give each a password with `ACL SETUSER NAME >PASSWORD`",
};

const conflictError = (names: readonly string[]): SherdError =>
  new SherdError(
    "SHERD_CONFIG_INVALID",
    `The edit of requirePass or aclFile cannot take effect for ${namesText(names)}, because the cluster has neither the old nor the new value. The edit might undo a later change.`,
    {
      advice:
        "Make the same change with ACL SETUSER or `sherd acl load`, and start this node again. If no node is running, first start them with the earlier setting, or without it.",
    },
  );

function parsed(bytes: Uint8Array): Readonly<Record<string, unknown>> {
  try {
    return { ...(JSON.parse(utf8(bytes)) as object) };
  } catch {
    return {};
  }
}

function decode(bytes: Uint8Array): ConfiguredUsers {
  const { format, list, hasAclFile } = parsed(bytes);
  if (!failsJsonChecksum(bytes) && format === FORMAT && isUserList(list))
    return { list, hasAclFile: hasAclFile === true };
  throw new SherdError("SHERD_DATA_FORMAT", `The file ${FILE} in the data directory cannot be read.`, {
    advice: "Delete it. If you have just edited requirePass or aclFile, make the same change with ACL SETUSER.",
  });
}
