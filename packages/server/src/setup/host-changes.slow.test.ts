import { X509Certificate } from "node:crypto";
import { appendFileSync, existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { clusterIdOf, readClusterFile } from "../planning/cluster-file.ts";
import { recordRemoval, recordReplacement, withHostAt, withoutHost } from "./host-changes.ts";
import { parseHosts } from "./hosts.ts";
import { mismatchOf } from "./mismatch.ts";
import { addClient, addHost, createSetup, derive, renewSetup } from "./operations.ts";
import { passwordOf, readRecord, recordHosts } from "./operator-record.ts";

async function created(location = "s3://backups/sherd") {
  const directory = mkdtempSync(join(tmpdir(), "sherd-hosts-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const context = { directory, nowMs: Date.now(), warn: (text: string) => expect.fail(text) };
  await createSetup(context, parseHosts("a=10.0.0.1,b=10.0.0.2,c=10.0.0.3,d=10.0.0.4", ""), {
    location,
    variables: {},
  });
  const path = (name: string): string => join(directory, name);
  const read = (name: string): string => readFileSync(path(name), "utf8");
  const edit = (name: string, from: RegExp, to: string): void =>
    writeFileSync(path(name), read(name).replace(from, to));
  const archivers = (): string =>
    "abcde"
      .split("")
      .filter((name) => existsSync(path(`${name}/backup.env`)))
      .join("");
  const remove = async (name: string): Promise<void> => {
    recordRemoval(withoutHost(readRecord(directory), name));
    await derive(readRecord(directory), context, false);
  };
  return { directory, context, path, read, edit, archivers, remove };
}

test.for([
  ["a deleted founder", /.*"name":"b".*\n/, ""],
  ["a renamed founder", /"name":"b"/, '"name":"x"'],
  ["a founder that is marked as joined", /"name":"b"/, '"joined":true,"name":"b"'],
  ["other shards", /"shards": \d+/, '"shards": 77'],
] as const)("%s is refused, unless the cluster is a new one", async ([, from, to]) => {
  const { context, path, read, edit } = await created();
  const before = read("a/cluster.json");
  edit("operator/cluster.json", from, to);
  await expect(renewSetup(context)).rejects.toThrow("whose founders are a, b, c, d");
  // A setup of release 0.10.0 lacks this file.
  rmSync(path("operator/last-cluster.json"));
  await expect(addHost(context, { name: "e", host: "10.0.0.5" })).rejects.toThrow("whose founders are a, b, c, d");
  expect(read("a/cluster.json")).toBe(before);
  edit("operator/cluster.json", /[\da-f]{40}/, "f".repeat(40));
  await renewSetup({ ...context, warn: () => {} });
  expect(read("a/cluster.json")).toContain("f".repeat(40));
});

test.for([
  ["s3://backups/sherd", "ab", "a", "bc"],
  ["s3://backups/sherd", "ab", "b", "ac"],
  ["s3://backups/sherd", "ab", "d", "ab"],
  ["/srv/backups", "a", "a", "b"],
] as const)("with %s, the archivers %s without %s become %s", async ([location, before, name, after]) => {
  const { context, path, read, archivers, remove } = await created(location);
  const [id, address] = [clusterIdOf(readClusterFile(path("c/cluster.json"))), `10.0.0.${" abcd".indexOf(name)}`];
  expect(archivers()).toBe(before);
  for (const host of before) appendFileSync(path(`${host}/backup.env`), "AWS_REGION=edited\n");
  await remove(name);
  await remove(name);
  await renewSetup(context);
  expect([archivers(), existsSync(path(name))]).toEqual([after, false]);
  for (const host of after)
    expect(read(`${host}/backup.env`) + read(`${host}/install`)).toMatch(/=edited[^]*^archiver=yes/m);
  for (const file of ["operator/env", "app/proxy.env", ...after.split("").map((host) => `${host}/backup.env`)])
    expect(read(file)).not.toContain(address);
  expect(clusterIdOf(readClusterFile(path("c/cluster.json")))).toBe(id);
});

test("a retired host gives up its address, and its name only to a new cluster", async () => {
  const { directory, context, path, read, edit, remove } = await created();
  await remove("a");
  await expect(addHost(context, { name: "a", host: "10.0.0.9" })).rejects.toThrow("the name a is taken");
  expect(() => withHostAt(readRecord(directory), { name: "a", host: "10.0.0.9" })).toThrow("is retired");
  await addHost(context, { name: "e", host: "10.0.0.1" });
  const sharing = readClusterFile(path("e/cluster.json")).nodes.filter(({ machine }) => machine === "10.0.0.1");
  expect(sharing).toMatchObject([{ name: "e", respPort: 6379 }]);

  // The first attempt is interrupted between its two files.
  recordHosts(withoutHost(readRecord(directory), "e"));
  await remove("e");
  expect(read("b/cluster.json")).not.toContain('"e"');
  edit("operator/cluster.json", /[\da-f]{40}/, "f".repeat(40));
  await renewSetup(context);
  expect(existsSync(path("a/install"))).toBe(true);
});

test("a successor gets new keys for its address, and the edited settings", async () => {
  const { directory, context, path, read } = await created();
  appendFileSync(path("a/sherd.yaml"), "memoryMib: 512\n");
  const keys = [read("a/node.key"), read("a/backup.key")];
  expect(() => withHostAt(readRecord(directory), { name: "a", host: "10.0.0.2" })).toThrow("both have the host");
  expect(() => withoutHost(readRecord(directory), "x")).toThrow("It has a, b, c, d.");
  recordReplacement(withHostAt(readRecord(directory), { name: "a", host: "10.0.0.9" }), "a");
  await derive(readRecord(directory), context, false);
  for (const file of ["a/node.key", "a/backup.key"]) expect(keys).not.toContain(read(file));
  expect(new X509Certificate(read("a/node.pem")).checkIP("10.0.0.9")).toBe("10.0.0.9");
  expect(read("a/sherd.yaml")).toContain("memoryMib: 512");
  for (const file of ["operator/env", "app/proxy.env", "b/backup.env", "c/cluster.json"])
    expect(
      read(file)
        .match(/10\.0\.0\.[19]\b/g)
        ?.join(),
    ).toMatch(/^(10\.0\.0\.9,?)+$/);
});

test("a copy from before an added host, or from before a new cluster file, does not match the cluster", async () => {
  const { directory, context, edit } = await created();
  const earlier = readRecord(directory);
  const { setup } = await addHost(context, { name: "e", host: "10.0.0.5" });
  const facts = { firstId: clusterIdOf(setup.cluster), stamps: [], members: ["a", "e"] };
  expect(mismatchOf(setup, facts)).toBeUndefined();
  expect(mismatchOf(earlier, facts)).toEqual({ kind: "missed-host", host: "e" });
  edit("operator/cluster.json", /[\da-f]{40}/, "f".repeat(40));
  const firstId = clusterIdOf(readRecord(directory).cluster);
  expect(mismatchOf(setup, { ...facts, firstId })).toEqual({ kind: "other-cluster" });
});

test("a client that was taken out of the setup does not return with its old password", async () => {
  const { directory, context, path } = await created();
  const before = readRecord(directory);
  const old = passwordOf((await addClient(context, "billing")).setup, "billing");
  recordHosts(before);
  rmSync(path("billing"), { recursive: true });
  expect(passwordOf((await addClient(context, "billing")).setup, "billing")).not.toBe(old);
});
