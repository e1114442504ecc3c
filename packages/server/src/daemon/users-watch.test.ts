import fc from "fast-check";
import { expect, test } from "vitest";
import { utf8Bytes } from "../core/base/index.ts";
import { parseAclFile } from "../core/execution/acl/index.ts";
import { errorReply, OK } from "../core/execution/commands/index.ts";
import type { UserInfo } from "../core/replication/cluster/index.ts";
import { platformSecrets } from "../platform/secrets.ts";
import { STAMP_USER } from "./stamp-user.ts";
import { UsersWatch, type UsersWatchDeps } from "./users-watch.ts";

/** Parses the lines of an ACL file, which are separated by semicolons and lack the word `user`. */
function usersOf(text: string): readonly UserInfo[] {
  const lines = text === "" ? [] : text.split("; ").map((line) => `user ${line}\n`);
  const parsed = parseAclFile(utf8Bytes(lines.join("")), platformSecrets, (_, warning) => expect.unreachable(warning));
  return "problem" in parsed ? expect.unreachable(parsed.problem) : parsed.users;
}

/** The users of a cluster, and the data directories of its nodes. */
class Cluster {
  map: { users: { version: number; list: readonly UserInfo[] } };
  mapIsCurrent = true;
  /** This runs after a change has been computed, and before it is stored. */
  beforeCommit: (() => "lost" | undefined) | undefined;
  readonly warnings: string[] = [];
  problems: string[] = [];
  readonly files = new Map<string, Uint8Array>();

  constructor(users: string) {
    this.map = { users: { version: 1, list: usersOf(users) } };
  }

  set(users: string): undefined {
    this.map = { users: { version: this.map.users.version + 1, list: usersOf(users) } };
  }

  changeUsers(...[change, complete]: Parameters<UsersWatchDeps["node"]["changeUsers"]>): void {
    const { version, list } = this.map.users;
    const changed = change(list) as readonly UserInfo[];
    const { beforeCommit } = this;
    this.beforeCommit = undefined;
    if (beforeCommit?.() === "lost") return complete(errorReply("INDETERMINATE", "unknown"));
    if (this.map.users.version !== version) return this.changeUsers(change, complete);
    this.map = { users: { version: version + 1, list: changed } };
    complete(OK);
  }

  recordEvent(): void {}
  warnRateLimited(): void {}

  start(node: string, settings: string, hasAclFile = settings !== ""): UsersWatch {
    const watch = new UsersWatch({
      configured: { list: usersOf(settings), hasAclFile },
      reliesOnPasswords: true,
      disk: { readFile: () => this.files.get(node), writeFile: (_, bytes) => void this.files.set(node, bytes) },
      node: this as unknown as UsersWatchDeps["node"],
      log: (_, text) => void this.warnings.push(text),
      fatal: (error) => {
        throw error;
      },
      onProblems: (problems) => {
        this.problems = problems.map(({ kind }) => kind);
      },
    });
    watch.poll();
    return watch;
  }

  expect(users: string): void {
    expect(this.map.users.list).toEqual(usersOf(users));
  }
}

const REFUSED = "refused";
const ROOT = "default on >root";

test.each([
  // What the case is about; the settings before; the cluster's users; the settings after; the result.
  ["a password is replaced", "a on >old", "a on >old", "a on >new", "a on >new"],
  ["other changes stay", "a on >old +get", "a off >old >own +set", "a on >new +get", "a off >own >new +set"],
  ["one of two passwords is removed", "a on >old >new", "a on >old >new", "a on >new", "a on >new"],
  ["a password is added", "a on >old", "a on >old", "a on >old >new", "a on >old >new"],
  ["a rotation keeps both passwords", "a on >old", "a on >old >new", "a on >new", "a on >old >new"],
  ["the setting catches up", "a on >old", "a on >new", "a on >new", "a on >new"],
  ["a stale password stays revoked", "a on >old", "a on >new", "a on >old", "a on >new"],
  ["a stale user stays deleted", `${ROOT}; a on >old`, ROOT, `${ROOT}; a on >old`, ROOT],
  ["a stale password survives an edit of rules", "a on >old", "a on >new", "a on >old +get", "a on >new +get"],
  ["a user is switched off", "a on >old", "a on >new", "a off >old", "a off >new"],
  ["a user is added", ROOT, ROOT, `${ROOT}; a on >new`, `${ROOT}; a on >new`],
  ["a user is removed", `${ROOT}; a on >old`, `${ROOT}; a on >old`, ROOT, ROOT],
  ["a user who was created again stays", `${ROOT}; a on >old`, `${ROOT}; a on >new`, ROOT, `${ROOT}; a on >new`],
  [
    "the default user keeps its password",
    `${ROOT}; a on >old`,
    `${ROOT}; a on >old`,
    "a on >old",
    `${ROOT}; a on >old`,
  ],
  ["the setting is removed", `${ROOT}; a on >old`, `${ROOT}; a on >old`, "", `${ROOT}; a on >old`],
  ["the first password", "", "a on >old", "default on >new ~* &* +@all", "a on >old; default on >new ~* &* +@all"],
  ["an opened user is closed", "a on >old", "a on nopass", "a on >new", "a on >new"],
  ["a password is dropped", "a on >old", "a on >old >own", "a on nopass", "a on nopass"],
  ["the password has changed twice", "a on >old", "a on >other", "a on >new", REFUSED],
  ["the rules have changed twice", "a on >old +get", "a on >old +set", "a on >old +del", REFUSED],
  ["an edited user was deleted", `${ROOT}; a on >old`, ROOT, `${ROOT}; a on >new`, REFUSED],
  ["a new setting meets another password", "", ROOT, "default on >new", REFUSED],
])("%s", (_, before, inForce, after, result) => {
  const cluster = new Cluster(inForce);
  cluster.start("first", before);
  cluster.start("second", before);
  cluster.expect(inForce);
  for (const node of ["first", "second", "first"]) {
    if (result === REFUSED) expect(() => cluster.start(node, after)).toThrow("SHERD_CONFIG_INVALID");
    else cluster.start(node, after);
    cluster.expect(result === REFUSED ? inForce : result);
  }
  // A refused edit can be taken back.
  if (result === REFUSED) cluster.start("first", before);
});

test("a directory without a record changes nothing, and notices the next edit", () => {
  const cluster = new Cluster("a on >one");
  cluster.start("node", "a on >stale; b on >deleted");
  cluster.expect("a on >one");
  expect(cluster.problems).toEqual(["setting-ignored"]);
  cluster.start("node", "a on >one");
  cluster.start("node", "a on >two");
  cluster.expect("a on >two");
  expect(cluster.problems).toEqual([]);
});

test("a setting that was absent is compared with its last value, and deletes no user", () => {
  const cluster = new Cluster("a on >one; b on >one");
  cluster.start("node", "a on >one; b on >one; c on >deleted");
  cluster.start("node", "");
  cluster.start("node", "a on >two; c on >deleted");
  cluster.expect("a on >two; b on >one");
  cluster.start("node", "default on >root ~* &* +@all", false);
  cluster.expect("a on >two; b on >one; default on >root ~* &* +@all");
});

test("an edit stays pending through a lost quorum, a restart and a lost change", () => {
  const cluster = new Cluster("a on >old");
  cluster.start("node", "a on >old");
  cluster.mapIsCurrent = false;
  cluster.start("node", "a on >new");
  const watch = cluster.start("node", "a on >new");
  cluster.mapIsCurrent = true;
  cluster.beforeCommit = () => "lost";
  watch.poll();
  cluster.expect("a on >old");
  expect(cluster.problems).toEqual(["setting-pending"]);
  watch.poll();
  cluster.expect("a on >new");
  expect(cluster.problems).toEqual([]);
});

test("an edit does not overwrite a concurrent change", () => {
  const cluster = new Cluster("a on >old");
  cluster.start("node", "a on >old");
  cluster.beforeCommit = () => cluster.set("a on >other");
  const watch = cluster.start("node", "a on >new");
  expect(() => watch.poll()).toThrow("cannot take effect for a");
  cluster.expect("a on >other");
});

test("a password that stays valid, a locked user and a corrupt record are reported", () => {
  const cluster = new Cluster("a on >old >new; guest on nopass +get");
  cluster.start("node", "a on >old");
  cluster.start("node", "a on >new");
  expect(cluster.warnings).toContainEqual(expect.stringContaining("leaves the old access of a in place"));
  expect(cluster.problems).toEqual(["user-locked"]);
  cluster.files.set("node", cluster.files.get("node")?.with(40, 0x30) as Uint8Array);
  expect(() => cluster.start("node", "a on >new")).toThrow("SHERD_DATA_FORMAT");
});

test("in any order of edits, rotations and restarts, no replaced password comes back", () => {
  const step = fc.tuple(fc.constantFrom("edit", "copy", "restart", "restart", "rotate"), fc.nat(2));
  fc.assert(
    fc.property(fc.array(step, { maxLength: 40, size: "max" }), (steps) => {
      const settings = ["a on >0", "a on >0", "a on >0"];
      const cluster = new Cluster("a on >0");
      for (const node of settings.keys()) cluster.start(`${node}`, "a on >0");
      const history: string[] = [];
      const edits: string[] = [];
      for (const [at, [kind, node]] of steps.entries()) {
        if (kind === "edit") edits.push(`a on >${at + 1}`);
        if (kind === "rotate") cluster.set(`a on >${at + 1}`);
        else if (kind !== "restart") settings[node] = edits.at(-1) ?? "a on >0";
        else {
          try {
            cluster.start(`${node}`, settings[node] as string);
          } catch (error) {
            expect(error).toMatchObject({ code: "SHERD_CONFIG_INVALID" });
          }
        }
        const rules = cluster.map.users.list[0]?.rules as string;
        if (rules !== history.at(-1)) history.push(rules);
      }
      expect(new Set(history).size).toBe(history.length);
    }),
  );
});

test.each([
  ["an older file", "app on >last ~* +get", "app on >old ~* +get"],
  ["a file that is newer than the last one, but outdated", "app on >old ~* +get", "app on >between ~* +get"],
])("once `sherd setup` has changed the cluster, %s neither changes a user nor stops the node", (_, before, file) => {
  const cluster = new Cluster("app on >last ~* +get");
  cluster.start("a", before);
  const current = `app on >last ~* +get; ${STAMP_USER} off`;
  cluster.set(current);
  cluster.start("a", file);
  cluster.expect(current);
  expect(cluster.problems).toEqual([]);
});
