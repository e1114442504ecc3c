/** redis-py, go-redis and the gRPC examples work (needs PyPI and Go). */
import { cpSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, onTestFinished, test } from "vitest";
import { SherdClient } from "../../packages/server/src/front/grpc/testing/sherd-client.ts";
import { TestCluster } from "../harness/cluster.ts";
import { goMissing, NO_MODULES, NO_PYPI, pythonMissing, type Run, run } from "../harness/external-programs.ts";
import { eventually } from "../harness/wait.ts";

/**
 * Runs programs in other languages against three nodes. Those in test/compat use redis-py and go-redis as with any
 * Redis, and those in examples use gRPC.
 */
const here = (path: string): string => fileURLToPath(new URL(path, import.meta.url));
const TIMEOUT = { timeout: 480_000 };

async function places() {
  const cluster = await TestCluster.start();
  const [one, two] = cluster.file.nodes;
  if (one === undefined || two === undefined) throw new Error("three nodes were asked for");
  return { one, two };
}

function directory(): string {
  const made = mkdtempSync(join(tmpdir(), "sherd-compat-"));
  onTestFinished(() => rmSync(made, { recursive: true, force: true }));
  return made;
}

test("redis-py, plain and as a cluster client, RESP2 and RESP3", TIMEOUT, async ({ skip }) => {
  const why = await pythonMissing();
  if (why !== undefined) skip(`not run: there is no ${why}`);
  const venv = directory();
  expect(await run("python3", ["-m", "venv", venv])).toMatchObject({ code: 0 });
  const installed = await run(join(venv, "bin", "pip"), [
    "install",
    "--quiet",
    "-r",
    here("../compat/python/requirements.txt"),
  ]);
  if (installed.code !== 0 && NO_PYPI.test(installed.output)) skip("not run: redis-py cannot be had from PyPI here");
  expect(installed).toMatchObject({ code: 0 });
  const { one, two } = await places();
  const ports = [one.clusterPort, one.respPort, two.respPort].map(String);
  const ended = await run(join(venv, "bin", "python"), [here("../compat/python/suite.py"), one.host, ...ports]);
  expect(ended, ended.output).toMatchObject({ code: 0 });
  expect(ended.output).not.toContain("skipped");
});

test("go-redis, plain and as a cluster client, RESP2 and RESP3", TIMEOUT, async ({ skip }) => {
  const why = await goMissing();
  if (why !== undefined) skip(`not run: there is no ${why}`);
  const program = join(directory(), "compat");
  const built = await run("go", ["build", "-o", program, "."], { cwd: here("../compat/go") });
  if (built.code !== 0 && NO_MODULES.test(built.output)) skip("not run: go-redis cannot be fetched here");
  expect(built, built.output).toMatchObject({ code: 0 });
  const { one, two } = await places();
  const addresses = [`${one.host}:${one.clusterPort}`, `${one.host}:${one.respPort}`, `${two.host}:${two.respPort}`];
  const ended = await run(program, addresses);
  expect(ended, ended.output).toMatchObject({ code: 0 });
  expect(ended.output).toContain("all ok");
});

test("examples/python: gRPC, with stubs made here, while nodes are killed", TIMEOUT, async ({ skip }) => {
  const why = await pythonMissing();
  if (why !== undefined) skip(`not run: there is no ${why}`);
  const { made, python, stubs } = await pythonStubs();
  if (made.code !== 0 && NO_PYPI.test(made.output)) skip("not run: grpcio-tools cannot be had from PyPI here");
  expect(made, made.output).toMatchObject({ code: 0 });
  const env = { PYTHONPATH: stubs, PYTHONDONTWRITEBYTECODE: "1" };
  const output = await tour("python", (addresses) =>
    run(python, [here("../../examples/python/tour.py"), ...addresses], { env }),
  );
  expect(output).toContain("incrementing text fails: FAILED_PRECONDITION ERR value is not an integer");
});

test("examples/go: gRPC, with stubs made here, while nodes are killed", TIMEOUT, async ({ skip }) => {
  const why = (await goMissing()) ?? (await pythonMissing());
  if (why !== undefined) skip(`not run: there is no ${why}`);
  // The Python environment provides the compiler for .proto files.
  const { made, python } = await pythonStubs();
  if (made.code !== 0 && NO_PYPI.test(made.output)) skip("not run: grpcio-tools cannot be had from PyPI here");
  expect(made, made.output).toMatchObject({ code: 0 });
  const cwd = directory();
  cpSync(here("../../examples/go"), cwd, { recursive: true });
  const env = { PROTOC: `${python} -m grpc_tools.protoc` };
  const generated = await run("./generate.sh", [here("../../packages/server/proto")], { cwd, env });
  if (generated.code !== 0 && NO_MODULES.test(generated.output)) skip("not run: grpc-go cannot be fetched here");
  expect(generated, generated.output).toMatchObject({ code: 0 });
  const built = await run("go", ["build", "-o", "tour", "."], { cwd });
  expect(built, built.output).toMatchObject({ code: 0 });
  const output = await tour("go", (addresses) => run(join(cwd, "tour"), addresses));
  expect(output).toMatch(/incrementing text fails: .*FailedPrecondition.* ERR/);
});

async function pythonStubs(): Promise<{ made: Run; python: string; stubs: string }> {
  const stubs = directory();
  const made = await run(here("../../examples/python/generate.sh"), [stubs]);
  return { made, python: join(stubs, ".venv", "bin", "python"), stubs };
}

/**
 * Runs an example that counts to 1,000, and meanwhile kills two nodes, one after the other. A second run must report a
 * key that it cannot read.
 */
async function tour(language: string, start: (addresses: readonly string[]) => Promise<Run>): Promise<string> {
  const cluster = await TestCluster.start();
  const addresses = cluster.names.map((name) => `127.0.0.1:${cluster.node(name).grpcPort}`);
  const client = new SherdClient(addresses[0] as string);
  onTestFinished(() => client.close());
  const running = start(addresses);
  const counted = await eventually("the first increments", 60_000, async () => {
    const { value } = await client.call<{ value: Buffer }>("Get", { key: Buffer.from(`${language}:count`) });
    return Number(value) > 0 ? Number(value) : undefined;
  });
  expect(counted).toBeLessThan(1_000);
  for (const victim of cluster.names.slice(1)) {
    await cluster.kill(victim);
    await cluster.start(victim);
  }
  const ended = await running;
  expect(ended, ended.output).toMatchObject({ code: 0 });
  for (const line of ["greeting: hello", `${language}:count = 1000`]) expect(ended.output).toContain(line);
  expect(ended.output).toMatch(/shard 1 is led by node-\d/);

  await client.call("Command", { words: ["SADD", `${language}:set`, "member"].map((word) => Buffer.from(word)) });
  expect(await start(addresses)).toMatchObject({ code: 1, output: expect.stringContaining("wrong kind of value") });
  return ended.output;
}
