import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import type { HostReport, NodeState } from "../daemon/agent/index.ts";
import { DEFAULT_PORTS } from "../planning/cluster-file.ts";
import { register } from "./machine.ts";
import { runCli } from "./testing/run-cli.ts";

const HOST = "127.0.0.1";

type State = NodeState | "removed" | undefined;

/** Starts a fake agent with one node of `demo` that completes requests immediately. With no state, it never replies. */
async function daemon(name: string, state: State): Promise<{ address: string; asked: string[] }> {
  const asked: string[] = [];
  let now = state === "removed" ? "refused" : state;
  const server = createServer((request, response) => {
    if (now === undefined) return void request.socket.destroy();
    if (request.url === "/status") return void response.writeHead(401).end();
    const call = (request.url ?? "").slice(1);
    if (call !== "list") asked.push(call);
    if (call === "start") now = "ready";
    if (call === "stop" || call === "kill") now = "stopped";
    // The same server plays the node's HTTP port, which wants a password.
    const addresses = { ...DEFAULT_PORTS, host: HOST, httpPort: request.socket.localPort as number };
    const node = {
      name,
      addresses,
      state: now,
      begun: true,
      failures: 0,
      ...(state === "hangs" && { problem: "was killed by SIGKILL" }),
      ...(state === "removed" && { removed: true as const }),
    };
    const report: HostReport = { id: name, version: "1", labels: {}, clusters: [{ location: "demo", nodes: [node] }] };
    request.resume().once("end", () => response.end(JSON.stringify(call === "list" ? report : node)));
  });
  await new Promise<void>((resolve) => server.listen(0, HOST, resolve));
  onTestFinished(() => void server.close());
  return { address: `${HOST}:${(server.address() as AddressInfo).port}`, asked };
}

/** Starts three fake agents with nodes in the given states, and returns a function that runs subcommands on them. */
async function machines(...states: State[]) {
  const daemons = await Promise.all(states.map((state, at) => daemon(`n${at + 1}`, state)));
  const addresses = daemons.map(({ address }) => address).join(",");
  return {
    asked: () => daemons.map(({ asked }) => asked),
    run: (...args: string[]) => runCli(register, ["machine", ...args, "--machines", addresses]),
  };
}

test("a subcommand goes to the host that has the node", async () => {
  const { run, asked } = await machines("ready", "hangs", "ready");
  const listed = await run("list");
  expect(listed.out.split("\n").map((line) => line.split(/ +/).slice(0, 2))).toEqual([
    ["NODE", "STATE"],
    ["demo/n1", "ready"],
    ["demo/n2", "hangs"],
    ["demo/n3", "ready"],
    ["demo/n2", "on"],
    [""],
  ]);
  expect(listed.out).toContain(" is not responding. Its previous process was killed by SIGKILL.\n");
  expect((await run("remove", "demo/n2")).err).toContain("demo/n2 is not responding.");
  expect(await run("kill", "demo/n2")).toMatchObject({ code: 0, out: "demo/n2: killed\n" });
  expect(asked()).toEqual([[], ["kill"], []]);
  expect((await run("stop", "demo", "nope")).err).toContain("there is no nope");
  expect(asked()).toEqual([[], ["kill"], []]);
});

test("an unreachable host does not prevent stopping a node elsewhere, but does prevent stopping the cluster", async () => {
  const { run, asked } = await machines("ready", "ready", undefined);
  expect(await run("list", "--json")).toMatchObject({
    code: 1,
    out: expect.stringContaining("SHERD_MACHINE_UNREACHABLE"),
  });
  expect(await run("stop", "demo/n1")).toMatchObject({ code: 0 });
  expect(await run("stop", "demo")).toMatchObject({ code: 2 });
  expect(asked()).toEqual([["stop"], [], []]);
});

test("restart handles one node at a time, and not while another node is not ready", async () => {
  const whole = await machines("ready", "ready", "ready");
  expect(await whole.run("restart", "demo")).toMatchObject({ code: 0 });
  expect(whole.asked()).toEqual([
    ["stop", "start"],
    ["stop", "start"],
    ["stop", "start"],
  ]);
  const broken = await machines("ready", "ready", "ended");
  expect((await broken.run("restart", "demo/n1")).err).toContain("demo/n3 on");
  expect(broken.asked()).toEqual([[], [], []]);
});

test("a removed node is listed as removed, and does not block a restart", async () => {
  const { run, asked } = await machines("ready", "ready", "removed");
  expect((await run("list")).out).toMatch(/^demo\/n3 +removed /m);
  expect(await run("restart", "demo")).toMatchObject({ code: 0 });
  expect(asked()).toEqual([["stop", "start"], ["stop", "start"], []]);
});

test("no data is deleted while part of the cluster is running", async () => {
  const { run, asked } = await machines("stopped", "stopped", "ready");
  expect(await run("remove", "demo", "--delete-data")).toMatchObject({ code: 2 });
  expect(asked()).toEqual([[], [], []]);
  expect(await run("remove", "demo/n1")).toMatchObject({ code: 2, err: expect.stringContaining("holds data") });
  expect(await run("remove", "demo/n1", "--delete-data")).toMatchObject({ code: 0 });
  expect(asked()).toEqual([["remove"], [], []]);
});

test("the agent does not start without --storage", async () => {
  expect((await runCli(register, ["machine"])).err).toContain("--storage");
});
