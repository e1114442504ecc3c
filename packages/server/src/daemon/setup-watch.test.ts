import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { Access } from "../core/execution/acl/index.ts";
import { checkClusterFile, formatClusterFile } from "../planning/cluster-file.ts";
import { bootstrapPlan } from "../planning/plan.ts";
import { platformSecrets } from "../platform/secrets.ts";
import type { NodeConfig } from "./node-config.ts";
import { SetupWatch } from "./setup-watch.ts";

function fileOf(hosts: readonly string[]) {
  const nodes = hosts.map((host, at) => ({ name: `node-${at}`, host }));
  return checkClusterFile({ cluster: "e".repeat(40), shards: 1, replicas: 1, nodes }, "test");
}

/** Returns a function that polls, and returns the setup of the first node. Nothing listens on the hosts. */
function watch(hosts: readonly string[], given: Partial<NodeConfig> = {}, areUsersLoaded = true) {
  const config = { name: "node-0", listenHost: hosts[0], addresses: { host: hosts[0] }, ...given } as NodeConfig;
  const setup = new SetupWatch(config, { map: bootstrapPlan(fileOf(hosts)) }, { clients: undefined });
  const access = new Access(platformSecrets);
  access.update(undefined, areUsersLoaded);
  return () => setup.poll().then(() => setup.status(access));
}

test.each([
  { hosts: ["localhost", "127.0.0.2"], listenHost: "localhost", isOnLoopback: true },
  { hosts: ["localhost"], listenHost: "0.0.0.0", isOnLoopback: true },
  { hosts: ["localhost", "10.0.0.2"], listenHost: "::", isOnLoopback: false },
])("a node among $hosts that listens on $listenHost", async ({ hosts, listenHost, ...expected }) => {
  expect(await watch(hosts, { listenHost })()).toMatchObject(expected);
});

test("a node reports no setup before its cluster has formed, when `begun` would be harmful", async () => {
  expect(await watch(["10.0.0.1"], {}, false)()).toBeUndefined();
});

test.each([
  { who: "an operator", dataDirectory: "/absent/a", state: "unreadable" },
  { who: "an embedding program", dataDirectory: "/absent/data/a", supervised: true, state: "unreadable" },
  { who: "an embedded node", dataDirectory: "/absent/a", supervised: true, state: undefined },
  { who: "a host agent", dataDirectory: "/absent/data/a", supervised: true, patient: true, state: undefined },
])("a lost cluster file that $who has written is $state", async ({ state, ...given }) => {
  const setup = watch(["10.0.0.1"], { clusterFile: "/absent/cluster.json", ...given });
  expect(await setup()).toMatchObject({ clusterFile: state });
});

test("the state of the cluster file follows its edits", async () => {
  const directory = mkdtempSync(join(tmpdir(), "sherd-setup-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const path = join(directory, "cluster.json");
  const setup = watch(["10.0.0.1"], { clusterFile: path });
  expect(await setup()).toMatchObject({ clusterFile: "unreadable" });
  const file = fileOf(["10.0.0.1"]);
  const begun = formatClusterFile({ ...file, begun: true });
  for (const [text, clusterFile] of [
    [formatClusterFile(file), "not-begun"],
    [begun, "begun"],
    [formatClusterFile(file).replace("node-0", "another"), undefined],
    [begun.replace("true,", "true"), "unreadable"],
    [`{"a": &a [1], "b": [${"*a,".repeat(200)}]}`, "unreadable"],
    [`\uFEFF${begun.replaceAll("\n", "\r\n")}`, "begun"],
    [formatClusterFile(file), "not-begun"],
    [JSON.stringify({ ...file, nodes: [...file.nodes, { name: "later", host: "10.0.0.2", joined: true }] }), "begun"],
  ] as const) {
    writeFileSync(path, text);
    expect(await setup(), text).toMatchObject({ clusterFile });
  }
});
