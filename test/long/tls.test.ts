/** A node with a certificate of another CA is rejected, and `sherd start` passes certificates to its nodes. */
import { join } from "node:path";
import { freePortRange, freePorts, SherdProcess, sherd } from "@sherd/testkit";
import { expect, onTestFinished, test } from "vitest";
import { type IssuedFiles, TestAuthority } from "../../packages/server/src/platform/tls/testing/authority.ts";
import { Load } from "../harness/load.ts";
import { flagsOf, place } from "../harness/tls-cluster.ts";
import { eventually } from "../harness/wait.ts";

test("a node with a certificate of another CA is rejected while the others continue; with the right one it joins", async () => {
  const { cluster, files } = await place();
  await cluster.startAll();
  await cluster.kill("node-3");
  const theirs = await TestAuthority.create("an untrusted CA");
  const right = files.get("node-3") as IssuedFiles;
  files.set("node-3", await theirs.issue("node-3"));
  const intruder = cluster.spawn("node-3");

  const load = new Load(cluster);
  load.start();
  await eventually("the refusal in both logs", 90_000, () => {
    const refused = (["node-1", "node-2"] as const).every((name) =>
      /peer port: (the certificate of a client is refused|a client left during the TLS handshake)/.test(
        cluster.log(name),
      ),
    );
    return refused && cluster.log("node-3").includes("no TLS connection to the node at") ? true : undefined;
  });
  await load.everyShardWrites([1, 2, 3]);
  expect(intruder.running).toBe(true);
  const { nodes } = await cluster.status();
  expect(nodes.find(({ name }) => name === "node-3")?.state).toBe("unreachable");

  await intruder.signal("SIGKILL");
  files.set("node-3", right);
  await cluster.start("node-3");
  await load.acknowledge(200);
  await load.stop();
  await load.verify(cluster.connect());
  expect(load.violations).toEqual([]);
});

test("`sherd start` hands certificates on to its nodes", async () => {
  const authority = await TestAuthority.create();
  const files = await authority.issue("local");
  const [resp, cluster, grpc, peer, http] = [await freePortRange(2), ...(await freePorts(4))];
  const ports = ["--resp-port", `${resp}`, "--cluster-port", `${cluster}`, "--grpc-port", `${grpc}`];
  const data = join(authority.directory, "data");
  const where = ["--data", data, ...ports, "--peer-port", `${peer}`, "--http-port", `${http}`];
  const launcher = new SherdProcess(["start", "--nodes", "1", ...where, ...flagsOf(files), "--tls-client-auth", "no"]);
  onTestFinished(async () => void (await launcher.signal("SIGTERM")));
  await eventually("the launcher to be ready", 60_000, () => {
    if (!launcher.running) throw new Error(launcher.output);
    return launcher.output.includes("Ready after") ? true : undefined;
  });
  expect(launcher.output).toContain(`HTTP https://127.0.0.1:${http}`);
  expect(launcher.output).toContain(`get greeting --host 127.0.0.1 --port ${resp} --tls --ca ${files.ca}`);
  const tls = ["--tls", "--ca", files.ca];
  expect(await sherd("put", "greeting", "hello", "--port", `${resp}`, ...tls)).toEqual({ code: 0, output: "" });
  expect(await sherd("get", "greeting", "--port", `${cluster}`, ...tls)).toEqual({ code: 0, output: "hello" });
  expect(await launcher.signal("SIGINT")).toEqual({ code: 0, signal: null });
});
