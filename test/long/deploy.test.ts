/** Runs the files of deploy/ with the same commands, settings and paths, in a temporary directory and on loopback. */

import { spawnSync } from "node:child_process";
import { copyFileSync, existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { freePorts, printedPlan, SherdProcess, sherd } from "@sherd/testkit";
import { expect, onTestFinished, test } from "vitest";
import { parse } from "yaml";
import { PROXY_LIMITS } from "../../packages/server/src/core/proxy/index.ts";
import { CONNECTIONS_MAX } from "../../packages/server/src/core/service/admin/settings/settings.ts";
import { EXIT_REFUSED } from "../../packages/server/src/daemon/index.ts";
import { STOP_MS_MAX } from "../../packages/server/src/daemon/limits.ts";
import { DRAIN_MS_MAX, RESERVED_DESCRIPTORS } from "../../packages/server/src/daemon/proxy/limits.ts";
import { parseClusterFile } from "../../packages/server/src/planning/index.ts";
import { TestAuthority } from "../../packages/server/src/platform/tls/testing/authority.ts";
import { ActivatedProxy } from "../harness/activated-proxy.ts";
import { TestCluster } from "../harness/cluster.ts";
import { COMPOSE, DEPLOY, deployText, imageArguments, instruction } from "../harness/deployments.ts";
import { askRaw } from "../harness/proxy.ts";
import { eventually } from "../harness/wait.ts";

const CLI = fileURLToPath(new URL("../../packages/server/bin/sherd.cjs", import.meta.url));

/** `Key=value` lines; no key that is read here occurs twice. */
const unitOf = (name: string): Map<string, string> =>
  new Map(
    deployText(name)
      .split("\n")
      .filter((line) => /^\w+=/.test(line))
      .map((line) => [line.slice(0, line.indexOf("=")), line.slice(line.indexOf("=") + 1)]),
  );
const unit = unitOf("sherd.service");

const { node: service, proxy: proxyService } = COMPOSE.services;
const commandOfUnit = (unit.get("ExecStart") ?? "").split(" ");

test("three machines form a cluster, one with the systemd unit and two with the compose file", async () => {
  const top = mkdtempSync(join(tmpdir(), "sherd-deploy-"));
  onTestFinished(() => rmSync(top, { recursive: true, force: true }));
  const names = ["a", "b", "c"];
  const planned = await printedPlan("--nodes", names.map((name, at) => `${name}=127.0.0.${at + 1}`).join(","));
  const plan = parseClusterFile(planned, "sherd plan");
  const nodes = await Promise.all(
    plan.nodes.map(async (node) => {
      const [respPort, clusterPort, grpcPort, peerPort, httpPort] = await freePorts(5);
      return { ...node, host: "127.0.0.1", respPort, clusterPort, grpcPort, peerPort, httpPort };
    }),
  );
  const authority = await TestAuthority.create();

  const started: SherdProcess[] = [];
  const proxyPorts = await freePorts(names.length);
  const proxies: SherdProcess[] = [];
  for (const [at, name] of names.entries()) {
    /** The machine's own root directory. */
    const placed = (text: string): string =>
      text.replaceAll(/\/(?:etc|var\/lib)\/sherd/g, (path) => join(top, name, path));
    const settings = placed("/etc/sherd");
    mkdirSync(settings, { recursive: true });
    mkdirSync(placed("/var/lib/sherd"), { recursive: true });
    writeFileSync(
      join(settings, "sherd.yaml"),
      placed(deployText("sherd.yaml")).replace(/^name: a\b/m, `name: ${name}`),
    );
    writeFileSync(join(settings, "cluster.json"), JSON.stringify({ ...plan, nodes }));
    const { cert, key, ca } = await authority.issue(name);
    copyFileSync(cert, join(settings, "node.pem"));
    copyFileSync(key, join(settings, "node.key"));
    copyFileSync(ca, join(settings, "ca.pem"));

    const [respPort, httpPort] = await freePorts(2);
    const variables = Object.entries(name === "a" ? {} : service.environment).map(
      ([key, value]) => `${key}=${value.replace("0.0.0.0", "127.0.0.1").replace("6380", `${respPort}`)}`,
    );
    const launch = (args: readonly string[]): SherdProcess => {
      const child = new SherdProcess(args.map(placed), ["env", ...variables]);
      onTestFinished(async ({ task }) => {
        if (task.result?.state === "fail") console.error(`--- ${name}\n${child.output}`);
        await child.signal("SIGKILL");
      });
      return child;
    };
    // `--supervised`: it says when it is ready, and ends with this process.
    started.push(launch([...(name === "a" ? commandOfUnit.slice(1) : service.command), "--supervised"]));
    expect((await launch(["permit", "--config", "/etc/sherd/sherd.yaml"]).exited).code).toBe(0);
    const ports = ["--listen", `127.0.0.1:${proxyPorts[at]}`, "--http-listen", `127.0.0.1:${httpPort}`];
    if (name !== "a") proxies.push(launch([...proxyService.command, ...ports, "--supervised"]));
  }
  await Promise.all([...started, ...proxies].map((child) => child.ready));

  const { cert, key, ca } = await authority.issue("client", { usage: "client" });
  const tls = ["--tls", "--ca", ca, "--cert", cert, "--key", key];
  expect(await sherd("put", "greeting", "hello", "--port", `${nodes[0]?.respPort}`, ...tls)).toMatchObject({ code: 0 });
  // The proxy of a host outlives its node, and has the node's protection.
  await started[2]?.signal("SIGKILL");
  const read = ["get", "greeting", "--port", `${proxyPorts[2]}`];
  expect(await sherd(...read, ...tls)).toEqual({ code: 0, output: "hello" });
  expect(await sherd(...read, "--ca", ca)).toMatchObject({ code: 2 });
  for (const name of names) expect(existsSync(join(top, name, "var/lib/sherd", name, "identity.json"))).toBe(true);

  const backupUnit = unitOf("sherd-backup.service");
  const [variable, value = ""] = (JSON.parse(backupUnit.get("Environment") ?? "") as string).split("=");
  const [, ...backup] = (backupUnit.get("ExecStart") ?? "")
    .replace(`$${variable}`, value.replace("%H", "127.0.0.1"))
    .split(" ")
    .map((word) => (word.startsWith("/") ? join(top, "a", word) : word));
  const backedUp = await sherd(...backup, "--port", `${nodes[0]?.respPort}`);
  expect(backedUp).toEqual({ code: 0, output: expect.stringContaining("exported 1 key") });
});

test("the unit's host agent serves any client with a node's certificate, and stays stopped after a shutdown", async () => {
  const top = mkdtempSync(join(tmpdir(), "sherd-deploy-"));
  onTestFinished(() => rmSync(top, { recursive: true, force: true }));
  const placed = (text: string): string => text.replaceAll(/\/(?:etc|var\/lib)\/sherd/g, (path) => join(top, path));
  const authority = await TestAuthority.create();
  const { cert, key, ca } = await authority.issue("machine");
  mkdirSync(placed("/etc/sherd"), { recursive: true });
  for (const [from, to] of [
    [cert, "node.pem"],
    [key, "node.key"],
    [ca, "ca.pem"],
  ] as const) {
    copyFileSync(from, join(placed("/etc/sherd"), to));
  }
  const [port] = await freePorts(1);
  const command = placed(unitOf("sherd-machine.service").get("ExecStart") ?? "").replace("0.0.0.0", "127.0.0.1");
  const [program, ...args] = command.split(" ");
  expect(program).toBe("sherd");
  const daemon = new SherdProcess([...args, "--port", `${port}`]);
  onTestFinished(async () => {
    await daemon.signal("SIGKILL");
  });
  await eventually("the daemon", 60_000, () => daemon.output.includes("Listening on") || undefined);
  const ask = ["machine", "list", "--json", "--machines", `127.0.0.1:${port}`, "--ca", ca];
  const listed = await sherd(...ask, "--cert", cert, "--key", key);
  expect(listed.code).toBe(0);
  expect(JSON.parse(listed.output)).toMatchObject([{ clusters: [] }]);
  expect(await sherd(...ask)).toMatchObject({ code: 2, output: expect.stringContaining("SHERD_MACHINE_UNREACHABLE") });

  await sherd("machine", "shutdown", "--machines", `127.0.0.1:${port}`, "--ca", ca, "--cert", cert, "--key", key);
  // With `on-failure`, systemd does not restart a process that has exited with 0.
  expect(await daemon.exited).toEqual({ code: 0, signal: null });
  expect(unitOf("sherd-machine.service").get("Restart")).toBe("on-failure");
});

test("ports, paths and limits are those of the program", () => {
  const [node] = parseClusterFile(
    JSON.stringify({ cluster: "0".repeat(40), shards: 1, replicas: 1, nodes: [{ name: "a", host: "127.0.0.1" }] }),
    "a file without ports",
  ).nodes;
  const ports = [node?.respPort, node?.clusterPort, node?.grpcPort, node?.peerPort, node?.httpPort];
  expect(instruction("EXPOSE").split(" ").map(Number)).toEqual(ports);
  const published = [...proxyService.ports, ...service.ports];
  const ownRespPort = service.environment["SHERD_RESP_PORT"];
  expect(published).toEqual([ports[0], ownRespPort, ...ports.slice(1)].map((port) => `${port}:${port}`));
  expect(proxyService.environment).toEqual(service.environment);
  expect(["sherd", ...service.command]).toEqual(commandOfUnit);

  const { data } = parse(deployText("sherd.yaml")) as { data: string };
  expect(`/var/lib/${unit.get("StateDirectory")}`).toBe(data);
  expect(instruction("VOLUME")).toBe(data);
  // `sherd start` writes below the working directory.
  expect(instruction("WORKDIR")).toBe(data);
  expect(service.volumes).toEqual(["/etc/sherd:/etc/sherd:ro", `${Object.keys(COMPOSE.volumes)[0]}:${data}`]);
  expect(existsSync(resolve(DEPLOY, `${service.build?.context}`, `${service.build?.dockerfile}`))).toBe(true);

  expect(unit.get("RestartPreventExitStatus")).toBe(`2 ${EXIT_REFUSED}`);
  expect(Number(unit.get("TimeoutStopSec")) * 1_000).toBeGreaterThan(STOP_MS_MAX);
  expect(Number.parseInt(service.stop_grace_period, 10) * 1_000).toBeGreaterThan(STOP_MS_MAX);
  expect(Number(unit.get("LimitNOFILE"))).toBeGreaterThan(2 * CONNECTIONS_MAX);
  expect(service.ulimits.nofile).toBeGreaterThan(2 * CONNECTIONS_MAX);
});

test("without arguments, the image runs `sherd start`, or the node whose settings are mounted", () => {
  expect(imageArguments()).toEqual(["start"]);
  expect(imageArguments([], { mountsSettings: true })).toEqual(service.command);
  expect(imageArguments(["get", "two words"], { mountsSettings: true })).toEqual(["get", "two words"]);
});

test("the template unit differs from the plain one only in the node's name", () => {
  expect(Object.fromEntries(unitOf("sherd@.service"))).toEqual({
    ...Object.fromEntries(unit),
    Description: expect.stringContaining("%i"),
    ExecStart: `${unit.get("ExecStart")} --name %i`,
  });
});

test.runIf(process.platform === "linux")(
  "the unit's proxy serves on its socket, and has the time and the descriptors that it needs",
  async () => {
    const proxyUnit = unitOf("sherd-proxy.service");
    const cluster = await TestCluster.start({ nodes: 1, preset: "redis" });
    const [variable, value = ""] = (proxyUnit.get("Environment") ?? "").split("=");
    const [, ...args] = (proxyUnit.get("ExecStart") ?? "").replace(`$${variable}`, value).trim().split(" ");
    const socket = { path: join(cluster.directory, "redis.sock") };
    const variables = ["env", `SHERD_URL=redis://127.0.0.1:${cluster.firstNode.respPort}`];
    await new ActivatedProxy([socket], args, variables).logged("listening on");
    expect(await askRaw(socket, "INCR visits")).toBe(":1");
    // systemd would remove such a directory at every restart, together with the socket in it.
    expect(proxyUnit.has("RuntimeDirectory")).toBe(false);
    expect(Number(proxyUnit.get("TimeoutStopSec")) * 1_000).toBeGreaterThan(DRAIN_MS_MAX);
    expect(Number(proxyUnit.get("LimitNOFILE"))).toBeGreaterThan(2 * PROXY_LIMITS.clientsMax + RESERVED_DESCRIPTORS);
  },
);

test.for([
  "sherd.service",
  "sherd@.service",
  "sherd-machine.service",
  "sherd-backup.service",
  "sherd-archive.service",
  "sherd-standby.service",
  "sherd-proxy.service",
  "sherd-proxy.socket",
])("systemd knows every word of %s", (name, { skip }) => {
  const directory = mkdtempSync(join(tmpdir(), "sherd-unit-"));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  const path = join(directory, name);
  // systemd-analyze also checks that the program and the required units exist.
  for (const file of name.startsWith("sherd-proxy.") ? ["sherd-proxy.service", "sherd-proxy.socket"] : [name])
    writeFileSync(join(directory, file), deployText(file).replace("ExecStart=sherd ", `ExecStart=${CLI} `));
  const verified = spawnSync("systemd-analyze", ["verify", "--man=no", path], { encoding: "utf8" });
  if (verified.error !== undefined) skip("not run: systemd-analyze is not here");
  expect(verified).toMatchObject({ status: 0, stdout: "", stderr: "" });
});
