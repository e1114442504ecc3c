import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { checkClusterFile } from "../planning/cluster-file.ts";
import { Launcher } from "./launcher.ts";

const file = checkClusterFile(
  {
    cluster: "d".repeat(40),
    shards: 1,
    replicas: 3,
    nodes: [1, 2, 3].map((n) => ({ name: `node-${n}`, host: `127.0.0.${n}` })),
  },
  "test",
);
const fakeNode = fileURLToPath(new URL("./testing/fake-node.mjs", import.meta.url));

let data: string;
let launcher: Launcher;
let said: string[];
beforeEach(() => {
  data = mkdtempSync(join(tmpdir(), "sherd-launcher-"));
  said = [];
  launcher = new Launcher({
    file,
    clusterFile: join(data, "cluster.json"),
    data,
    nodeCommand: [process.execPath, fakeNode],
    print: (line) => said.push(line),
    limits: { missedPollsMax: 60, missedPollsStartingMax: 400 },
    watchMs: 50,
  });
});
afterEach(async () => {
  launcher.kill();
  await launcher.stop();
  rmSync(data, { recursive: true });
});

const behave = (behaviours: Record<string, string>): void =>
  writeFileSync(join(data, "behaviours.json"), JSON.stringify(behaviours));

const events = (name: string): { event: string; pid: number }[] =>
  readFileSync(join(data, `${name}.events`), "utf8")
    .trim()
    .split("\n")
    .map((line) => ({ event: line.split(" ")[0] as string, pid: Number(line.split(" ")[1]) }));
const eventNames = (name: string): string[] => events(name).map(({ event }) => event);
const pidOf = (name: string): number => events(name).at(-1)?.pid as number;

test("all nodes start, become ready, and stop on request", async () => {
  launcher.start();
  await launcher.startupComplete;
  expect(launcher.readyNodes).toEqual(["node-1", "node-2", "node-3"]);
  await launcher.stop();
  for (const { name } of file.nodes) expect(eventNames(name)).toEqual(["start-serve", "ready", "stop"]);
  expect(said).toEqual([]);
});

test("a node whose program cannot be started is restarted once per failure", async () => {
  launcher = new Launcher({
    file: { ...file, nodes: file.nodes.slice(0, 1) },
    clusterFile: join(data, "cluster.json"),
    data,
    nodeCommand: [join(data, "missing")],
    print: (line) => said.push(line),
  });
  const count = (text: string): number => said.filter((line) => line.includes(text)).length;
  launcher.start();
  await vi.waitFor(() => expect(count("ENOENT")).toBeGreaterThanOrEqual(3), 30_000);
  expect(count("restarting it")).toBe(count("ENOENT"));
});

test("all nodes stop if most are refused as copies, and none starts again", async () => {
  behave({ "node-2": "copy", "node-3": "copy" });
  launcher.start();
  await launcher.ended;
  expect(said.at(-1)).toMatch(/2 of the 3 nodes .* copies/);
  const before = eventNames("node-1");
  launcher = new Launcher({ file, clusterFile: "", data, nodeCommand: [process.execPath, fakeNode], print() {} });
  launcher.start();
  await launcher.ended;
  expect(eventNames("node-1")).toEqual(before);
}, 20_000);

test("the other nodes go on if one is refused as a copy", async () => {
  behave({ "node-2": "copy" });
  launcher.start();
  await launcher.startupComplete;
  expect(launcher.readyNodes).toEqual(["node-1", "node-3"]);
});

test("a warning that all nodes report is printed once", async () => {
  behave({ "node-1": "warn", "node-2": "warn", "node-3": "warn" });
  launcher.start();
  await launcher.startupComplete;
  expect(said).toEqual(["a setting is passed over"]);
});

test("a killed node is restarted while the others keep running", async () => {
  launcher.start();
  await launcher.startupComplete;
  const before = pidOf("node-2");
  process.kill(before, "SIGKILL");
  await vi.waitFor(
    () => expect(eventNames("node-2")).toEqual(["start-serve", "ready", "start-serve", "ready"]),
    20_000,
  );
  expect(pidOf("node-2")).not.toBe(before);
  expect(said).toEqual(["node-2 was killed by SIGKILL; restarting it now"]);
  expect(eventNames("node-1")).toEqual(["start-serve", "ready"]);
});

test("a node that refuses to start is reported and not restarted, and the others become ready", async () => {
  behave({ "node-3": "refuse" });
  launcher.start();
  await launcher.startupComplete;
  expect(launcher.readyNodes).toEqual(["node-1", "node-2"]);
  expect(said).toEqual([
    "node-3: SHERD_LOG_DAMAGED: the fake log is damaged.",
    "node-3 will not be restarted until the problem is fixed",
  ]);
  await launcher.stop();
  expect(eventNames("node-3")).toEqual(["start-refuse"]);
});

test("the launcher finishes when every node has refused to start", async () => {
  behave({ "node-1": "refuse", "node-2": "refuse", "node-3": "refuse" });
  launcher.start();
  await launcher.ended;
  expect(launcher.readyNodes).toEqual([]);
});

test("a node that crashes on startup is restarted with increasing delays", async () => {
  behave({ "node-1": "crash" });
  launcher.start();
  await vi.waitFor(() => expect(eventNames("node-1").length).toBeGreaterThanOrEqual(3), 20_000);
  behave({});
  await launcher.startupComplete;
  expect(said.slice(0, 2)).toEqual([
    "node-1 exited with code 1; restarting it now",
    "node-1 exited with code 1; restarting it in 0.5 s",
  ]);
});

test("a node whose event loop is blocked is killed and restarted", async () => {
  behave({ "node-1": "hang" });
  launcher.start();
  await vi.waitFor(() => expect(eventNames("node-1")).toContain("ready"), 20_000);
  behave({});
  await vi.waitFor(() => expect(eventNames("node-1").at(-1)).toBe("ready"), 20_000);
  await vi.waitFor(() => expect(eventNames("node-1").filter((event) => event === "ready")).toHaveLength(2), 20_000);
  expect(said[0]).toMatch(/^node-1 has not responded for \d+ s; killing it$/);
});

test("a stopped process (SIGSTOP) is killed and restarted", async () => {
  launcher.start();
  await launcher.startupComplete;
  process.kill(pidOf("node-2"), "SIGSTOP");
  await vi.waitFor(() => expect(eventNames("node-2").filter((event) => event === "ready")).toHaveLength(2), 20_000);
  expect(said[1]).toBe("node-2 was killed by SIGKILL; restarting it now");
});

test("kill stops nodes that ignore the request to stop", async () => {
  behave({ "node-1": "deaf" });
  launcher.start();
  await launcher.startupComplete;
  const stopping = launcher.stop();
  await vi.waitFor(() => expect(eventNames("node-2").at(-1)).toBe("stop"), 20_000);
  launcher.kill();
  await stopping;
  expect(() => process.kill(pidOf("node-1"), 0)).toThrow("ESRCH");
});
