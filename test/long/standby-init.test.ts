/** Two sites of `sherd init` are joined as docs/guide/standby.md says, and switch under an application that keeps writing. */
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { freePorts, SHERD_CLI } from "@sherd/testkit";
import { Redis } from "ioredis";
import { expect, onTestFinished, test } from "vitest";
import { newDirectory } from "../harness/directory.ts";
import { run } from "../harness/external-programs.ts";
import { FakeHost } from "../harness/fake-host.ts";
import { blocksOf } from "../harness/production/blocks.ts";
import { eventually } from "../harness/wait.ts";

const WAIT = { timeout: 120_000, interval: 500 };
const WARNING = "cannot reach the other site";
const blockWith = (words: string): string =>
  `${blocksOf("guide/standby.md").find(({ text }) => text.includes(words))?.text}`;

test.runIf(process.platform === "linux")("a proxy follows the planned switch", { timeout: 600_000 }, async () => {
  const top = newDirectory();
  mkdirSync(join(top, "bin"));
  symlinkSync(SHERD_CLI, join(top, "bin", "sherd"));
  const [proxyPort] = (await freePorts(1)) as [number];
  // The reserved port also makes the addresses unique, so the nodes can use the default ports.
  const [a1, b1] = [1, 2].map((last) => `127.${proxyPort >> 8}.${proxyPort & 255}.${last}`);
  const hosts = ["a", "b", "app"].map((name) => new FakeHost(join(top, name), SHERD_CLI));
  const [a, b, app] = hosts as [FakeHost, FakeHost, FakeHost];
  onTestFinished(async ({ task }) => {
    for (const host of hosts) {
      if (task.result?.state === "fail") console.error(`--- ${host.root}\n${host.read("journal").slice(-4_000)}`);
      await host.stop();
    }
  });

  const textOf = (path: string): string => readFileSync(join(top, path), "utf8");
  const placed = (text: string): string =>
    text
      .replaceAll("s3://site-b/a", a.path("/srv/backups"))
      .replaceAll(/\ba1\b/g, `${a1}`)
      .replaceAll(/\bb1(,b2,b3)?\b/g, `${b1}`);
  const inherited = Object.keys(process.env).filter((name) => name.startsWith("SHERD_"));
  const shell = (script: string) =>
    run("sh", ["-ec", `unset ${inherited.join(" ")}; ${script}`], {
      cwd: top,
      env: { PATH: `${join(top, "bin")}:${process.env["PATH"]}` },
    });
  const type = async (script: string): Promise<void> => expect(await shell(script), script).toMatchObject({ code: 0 });
  const statusOf = async (setup: string) => (await shell(`. ${setup}/operator/env; sherd status`)).output;
  async function install(host: FakeHost, folder: string, ...args: string[]): Promise<void> {
    const variables = { SHERD_MEMORY_MIB: "512", SHERD_PROXY_OPTIONS: `--listen 127.0.0.1:${proxyPort}` };
    expect(await host.install(join(top, folder), args, variables)).toMatchObject({ code: 0 });
  }
  /** The client never connects again, so it notices if the proxy closes it. */
  async function connect(setup: string): Promise<Redis> {
    const url = `${/^REDIS_URL=(.*)/m.exec(textOf(`${setup}/app/app.env`))?.[1]}`.replace(":6379", `:${proxyPort}`);
    const redis = new Redis(url, { retryStrategy: () => null, lazyConnect: true }).on("error", () => {});
    onTestFinished(() => redis.disconnect());
    await eventually("the proxy", WAIT.timeout, () => redis.connect().then(() => true));
    return redis;
  }

  for (const [host, setup, address] of [
    [a, "setup", a1],
    [b, "setup-b", b1],
  ] as const) {
    await type(`sherd init ${setup} --hosts one=${address} --backup /srv/backups`);
    await install(host, `${setup}/one`, "--new-cluster");
    await type(`. ${setup}/operator/env; sherd wait --ready`);
    // The archiver may exit while the cluster forms, and this supervisor restarts nothing by itself.
    await install(host, `${setup}/one`);
  }

  // With the URL alone, the proxy does not trust the standby, and both its log and the status say so.
  const [copyCa, addUrl, addCa] = placed(blockWith("SHERD_STANDBY_CA")).split("\n");
  await type(`${addUrl}`);
  await install(app, "setup/app");
  await expect.poll(() => statusOf("setup"), WAIT).toContain(WARNING);
  expect(app.read("journal")).toContain(WARNING);

  const password = textOf("setup-b/operator/passwords/operator").trim();
  const variables = placed(blockWith("FOLLOW_OPTIONS")).replace("...", password);
  writeFileSync(b.path("/etc/sherd/standby.env"), variables.replace("/etc/sherd", b.path("/etc/sherd")));
  const unit = readFileSync(new URL("../../deploy/sherd-standby.service", import.meta.url), "utf8");
  writeFileSync(
    b.path("/etc/systemd/system/sherd-standby.service"),
    unit.replaceAll("/etc/sherd", b.path("/etc/sherd")),
  );
  await expect.poll(() => statusOf("setup"), WAIT).toContain("Newest restorable time");
  await type(`${b.path("bin/systemctl")} start sherd-standby.service`);
  await expect.poll(() => statusOf("setup-b"), WAIT).toContain("behind its source");

  // A renewal keeps these changes.
  await type(`${copyCa}; ${addCa}; sherd init setup --renew`);
  await install(app, "setup/app");
  const redis = await connect("setup");
  let [acknowledged, isWriting] = [0, true];
  const writing = (async () => {
    for (; isWriting; await sleep(20)) expect(await redis.incr("counter")).toBe(++acknowledged);
  })();
  await expect.poll(() => acknowledged, WAIT).toBeGreaterThan(200);
  expect(await statusOf("setup")).toMatch(/^PROXY/m);
  expect(await statusOf("setup")).not.toContain(WARNING);

  const source = `SHERD_FROM_USER=operator SHERD_FROM_PASSWORD=$(cat setup/operator/passwords/operator) SHERD_FROM_CA=setup/operator/ca.pem`;
  await type(`. setup-b/operator/env; export ${source}; ${placed(blockWith("--exact-users"))}`);
  const before = acknowledged;
  await expect.poll(() => acknowledged, WAIT).toBeGreaterThan(before + 20);
  await a.stop();
  await expect.poll(() => statusOf("setup-b"), WAIT).toContain(WARNING);
  isWriting = false;
  await writing;
  redis.disconnect();

  // The standby's own folder for applications works again after a rotation.
  await app.stop();
  await type(". setup-b/operator/env; sherd setup rotate app proxy --directory setup-b");
  const second = new FakeHost(join(top, "second"), SHERD_CLI);
  hosts.push(second);
  await install(second, "setup-b/app");
  expect(await (await connect("setup-b")).get("counter")).toBe(`${acknowledged}`);
  expect(second.read("journal")).not.toContain("refuses the proxy's own user");
});
