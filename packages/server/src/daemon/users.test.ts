import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { clusterId } from "../core/base/index.ts";
import type { Disk } from "../core/env/index.ts";
import { hasPasswords } from "../core/execution/acl/index.ts";
import { emptyMap, type UserInfo } from "../core/replication/cluster/index.ts";
import { savedWays } from "../platform/testing/saved-ways.ts";
import { ignoredUsers, SavedUsers, type UserSettings, usersOfSettings } from "./users.ts";

function fileWith(text: string | Uint8Array): string {
  const directory = mkdtempSync(join(tmpdir(), "sherd-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const path = join(directory, "users.acl");
  writeFileSync(path, text);
  return path;
}

const unexpected = (warning: string): never => {
  throw new Error(`nothing is odd here, but: ${warning}`);
};
const usersOf = (settings: UserSettings) => usersOfSettings(settings, unexpected);

const PW = "30c952fab122c3f9759f02a6d95c3758b246b4fee239957b2d4fee46e26170c4";

test("the initial users come from the ACL file and requirePass", () => {
  expect(usersOf({})).toBeUndefined();
  const aclFile = fileWith("# ours\nuser alice on >pw ~a* +get\n");
  const alice = { name: "alice", rules: `on #${PW} ~a* resetchannels -@all +get` };
  expect(usersOf({ aclFile })).toEqual([alice]);
  const byDefault = { name: "default", rules: `on #${PW} ~* &* +@all` };
  expect(usersOf({ requirePass: "pw" })).toEqual([byDefault]);
  expect(usersOf({ aclFile, requirePass: "pw" })).toEqual([alice, byDefault]);
  expect(hasPasswords([alice])).toBe(false);
  expect(hasPasswords([alice, byDefault])).toBe(true);
});

test("an error has the line number and no password", () => {
  const refused = (text: string): unknown => {
    try {
      return usersOf({ aclFile: fileWith(text), requirePass: "secret" });
    } catch (error) {
      return (error as { detail: string }).detail;
    }
  };
  expect(refused("user a on >secret\nuser b >secret +nosuch\n")).toMatch(/users\.acl:2: Unknown command or category/);
  expect(refused("user default on >secret\n")).toMatch(/use only one of them/);
  for (const text of ["user b >secret +nosuch", "user default >secret"]) expect(refused(text)).not.toContain("secret");
  expect(() => usersOf({ aclFile: "/nowhere" })).toThrow(/\/nowhere cannot be read/);
});

test("an ACL file works in every supported encoding, and a password in a legacy code page is rejected", () => {
  const text = "# für alle\nuser alice on >café ~a* +get\n";
  const rules = "on #850f7dc43910ff890f8879c0ed26fe697c93a067ad93a7d50f466a7028a9bf4e ~a* resetchannels -@all +get";
  for (const [way, bytes] of savedWays(text)) {
    expect(usersOf({ aclFile: fileWith(bytes) }), way).toEqual([{ name: "alice", rules }]);
  }
  const aclFile = fileWith(Buffer.from(text, "latin1"));
  expect(() => usersOf({ aclFile })).toThrow(/aclFile: .*users\.acl: it is not valid UTF-8/);
});

test("a password that is an unexpanded variable is refused", () => {
  const aclFile = fileWith("# user a on >$PW\nuser a on >$PW +get\n");
  expect(() => usersOf({ aclFile })).toThrow("users.acl:2: the value is the name of a variable");
});

test("an invisible character in a password causes a warning, and is named if it makes the line invalid", () => {
  const aclFile = fileWith('# \u00a0\nuser a on >pw\u00a0~a* +get\nuser b on >"s3cret" >cafe\u0301\n');
  const warnings: string[] = [];
  expect(usersOfSettings({ aclFile }, (warning) => warnings.push(warning))).toHaveLength(2);
  expect(warnings).toEqual([
    `${aclFile}:2:12: this word may contain an unintended character: its character 3 is U+00A0, which cannot be seen`,
    `${aclFile}:3:12: this word may contain an unintended character: the quotation marks around it are part of it`,
    `${aclFile}:3:22: this word may contain an unintended character: some of its accents are characters of their own`,
  ]);
  const empty = fileWith("");
  expect(() => usersOf({ aclFile: empty })).toThrow(`${empty}: the file defines no users`);
  expect(() => usersOf({ aclFile: fileWith("user a on\u00a0>pw\n") })).toThrow(
    /users\.acl:1: Syntax error \(word 3 of the line\); the word at column 8 may contain an unintended character: its character 3 is U\+00A0/,
  );
});

test("configured users count as effective while their passwords and permissions still apply", () => {
  const given = usersOf({ aclFile: fileWith("user alice on >pw ~a* +get\n"), requirePass: "pw" }) ?? [];
  const [alice, byDefault] = given as [UserInfo, UserInfo];
  expect(ignoredUsers(given, given)).toEqual([]);
  const otherHash = `#${"0".repeat(64)}`;
  const both = { ...byDefault, rules: `on #${PW} ${otherHash} ~* &* +@all` };
  expect(ignoredUsers(given, [alice, both])).toEqual([]);
  const changed = { ...byDefault, rules: `on ${otherHash} ~* &* +@all` };
  const open = { ...byDefault, rules: "on nopass ~* &* +@all" };
  for (const other of [changed, open]) expect(ignoredUsers(given, [alice, other])).toEqual(["default"]);
  expect(ignoredUsers(given, [{ ...alice, rules: alice.rules.replace("+get", "+set") }])).toEqual(["alice", "default"]);
});

/** Returns a disk that is backed by a map. */
function diskOf(files: Map<string, Uint8Array>): Disk {
  const disk: Pick<Disk, "readFile" | "writeFile"> = {
    readFile: (path) => files.get(path),
    writeFile: (path, bytes) => void files.set(path, bytes),
  };
  return disk as Disk;
}

test("a node starts with its saved users instead of those in its settings", () => {
  const plan = emptyMap(clusterId("ab".repeat(20)));
  const given = [{ name: "default", rules: `on #${PW} ~* &* +@all` }];
  const files = new Map<string, Uint8Array>();
  const first = new SavedUsers(diskOf(files));
  expect(first.startFrom(plan, undefined)).toBe(plan);
  const start = first.startFrom(plan, given);
  expect(start.users).toEqual({ version: 0, list: given });
  // The cluster has not committed these users yet.
  first.onMap(start);
  expect(files.size).toBe(0);
  const users = { version: 7, list: [{ name: "alice", rules: "on nopass ~\u00ff* &* +@all" }] };
  first.onMap({ ...plan, version: 9, users });
  first.onMap({ ...plan, version: 10, users: { version: 6, list: [] } });
  const golden = readFileSync(new URL("golden/users-with-checksum", import.meta.url));
  expect(Buffer.from(files.get("users") as Uint8Array).toString()).toBe(golden.toString());
  expect(new SavedUsers(diskOf(files)).startFrom(plan, given)).toEqual({ ...plan, users });
  files.set("users", readFileSync(new URL("golden/users", import.meta.url)));
  expect(new SavedUsers(diskOf(files)).startFrom(plan, given)).toEqual({ ...plan, users });
  files.set("users", Buffer.from(golden.toString().replace('"version":7', '"version":6')));
  expect(() => new SavedUsers(diskOf(files))).toThrow("does not match its checksum");
});

test("an unreadable users file fails the start, because ignoring it would disable authentication", () => {
  const open = (text: string): SavedUsers => new SavedUsers(diskOf(new Map([["users", Buffer.from(text)]])));
  for (const text of ["", "{", "{}", '{"format":2,"version":1,"list":[]}', '{"format":1,"version":1,"list":[{}]}']) {
    expect(() => open(text), text).toThrow(/SHERD_DATA_FORMAT/);
  }
});

test("an ACL file warns of variables and of rules that allow less than in Redis, without a password", () => {
  const aclFile = fileWith(
    "user a on >$SECRET:x\nuser b +@all -bgsave\nuser c +select|1 (~a +get)\nuser d alldbs +psync\n",
  );
  const warnings: string[] = [];
  expect(usersOfSettings({ aclFile }, (warning) => warnings.push(warning.replace(aclFile, "")))).toHaveLength(4);
  expect(warnings).toEqual(
    [/^:1:12: .* taken literally/, /^:2: .* -sherd.snapshot$/, /^:3: .* allows nothing/, /^:3: selectors/].map((text) =>
      expect.stringMatching(text),
    ),
  );
  expect(warnings.join()).not.toContain("SECRET");
});
