/** The life of a cluster from `sherd init`, with its own files and installers, on loopback addresses. */
import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { connect, type TLSSocket } from "node:tls";
import { freePorts, SHERD_CLI, sherd } from "@sherd/testkit";
import { Queue, Worker } from "bullmq";
import { Redis } from "ioredis";
import { afterAll, beforeAll, describe, expect, onTestFailed, onTestFinished, test } from "vitest";
import { type Run, run } from "../harness/external-programs.ts";
import { FakeHost } from "../harness/fake-host.ts";

const NODES = ["a", "b", "c"] as const;
const WAIT = { timeout: 120_000, interval: 250 };

describe.runIf(process.platform === "linux")("a cluster from sherd init", { timeout: 300_000 }, () => {
  const hosts = new Map<string, FakeHost>();
  let top: string;
  let proxyPort: number;

  const folder = (...names: string[]): string => join(top, "it's a $etup", ...names);
  const textOf = (...names: string[]): string => readFileSync(folder(...names), "utf8");
  /** The reserved port also makes the addresses unique, so the nodes can use the default ports. */
  const addressOf = (name: string): string => `127.${proxyPort >> 8}.${proxyPort & 255}.${"abcd".indexOf(name) + 1}`;

  function host(name: string): FakeHost {
    const found = hosts.get(name) ?? new FakeHost(join(top, name), SHERD_CLI);
    hosts.set(name, found);
    return found;
  }

  /** The host `c` uses Compose. */
  const install = (name: string, ...args: string[]) =>
    host(name).install(folder(name), name === "c" ? ["--compose", ...args] : args, {
      SHERD_MEMORY_MIB: "512",
      ...(name === "app" && { SHERD_PROXY_OPTIONS: `--listen 127.0.0.1:${proxyPort}` }),
    });

  /** The operator's shell has only the variables of its folder. */
  const inherited = Object.keys(process.env).filter((name) => name.startsWith("SHERD_"));
  const operator = (script: string, ...args: string[]): Promise<Run> =>
    run("sh", ["-ec", `unset ${inherited.join(" ")}; . "$0"; ${script}`, folder("operator", "env"), ...args], {
      cwd: "/",
      env: { PATH: `${join(top, "bin")}:${process.env["PATH"]}` },
    });

  async function output(script: string, ...args: string[]): Promise<string> {
    const result = await operator(script, ...args);
    expect(result).toMatchObject({ code: 0 });
    return result.output.trim();
  }

  function client(name: string): Redis {
    const url = textOf(name, "app.env").trim().replace("REDIS_URL=", "").replace(":6379", `:${proxyPort}`);
    const redis = new Redis(url, { maxRetriesPerRequest: null });
    // The proxy may not listen yet, and ioredis then tries again.
    redis.on("error", () => {});
    onTestFinished(() => redis.disconnect());
    return redis;
  }

  const permitsOf = (name: string): string[] =>
    readdirSync(host(name).path("var/lib/sherd")).filter((file) => file.startsWith("new-cluster-"));

  async function dial(name: string, port: number, stem?: string): Promise<TLSSocket> {
    const own = stem === undefined ? {} : { cert: textOf(`${stem}.pem`), key: textOf(`${stem}.key`) };
    const socket = connect({ host: addressOf(name), port, ca: textOf("operator", "ca.pem"), ...own });
    onTestFinished(() => void socket.destroy());
    await once(socket, "secureConnect");
    return socket;
  }

  function step(name: string, body: () => Promise<void>): void {
    test(name, () => {
      onTestFailed(() => {
        for (const [each, { root }] of hosts) console.error(`--- ${root}\n${host(each).read("journal")}`);
      });
      return body();
    });
  }

  beforeAll(async () => {
    top = mkdtempSync(join(tmpdir(), "sherd-init-"));
    mkdirSync(join(top, "bin"));
    symlinkSync(SHERD_CLI, join(top, "bin", "sherd"));
    [proxyPort] = (await freePorts(1)) as [number];
    const list = NODES.map((name) => `${name}=${addressOf(name)}`).join(",");
    const { code, output: printed } = await sherd("init", folder(), "--hosts", list, "--backup", "/srv/backups");
    expect(code).toBe(0);
    expect(printed).not.toMatch(/[\da-f]{64}/);
  });

  afterAll(async () => {
    for (const each of hosts.values()) await each.stop();
    rmSync(top, { recursive: true });
  });

  step("forms, and uses up its permits", async () => {
    for (const name of NODES) expect(await install(name, "--new-cluster")).toMatchObject({ code: 0 });
    await output("sherd wait --ready");
    await expect.poll(() => NODES.flatMap(permitsOf), WAIT).toEqual([]);
    expect(await output("redis-cli acl whoami")).toBe("operator");
    expect(await output("sherd config start")).not.toContain("unknown environment variable");
  });

  step("serves an application through the proxy, but lets it administer nothing", async () => {
    expect(await install("app")).toMatchObject({ code: 0 });
    const redis = client("app");
    expect(await redis.set("greeting", "hello")).toBe("OK");
    const queue = new Queue("mail", { connection: redis });
    const worker = new Worker("mail", async () => "sent", { connection: redis });
    onTestFinished(() => worker.close(true));
    await Promise.all([once(worker, "completed"), queue.add("welcome", {})]);
    expect(await queue.getWorkers()).toHaveLength(1);
    await worker.close();
    for (const line of [
      "INFO",
      "KEYS *",
      "PUBLISH news 1",
      "CLIENT SETNAME web",
      "CONFIG GET databases",
      "MODULE LIST",
    ])
      await redis.call(...(line.split(" ") as [string]));
    // Spring Session sends the first, and asynq and aiocache drop the user name.
    await redis.config("SET", "notify-keyspace-events", "Egx");
    await redis.auth(textOf("operator", "passwords", "app").trim());
    expect(await redis.call("ACL", "WHOAMI")).toBe("app");
    expect(await output("redis-cli cluster getkeysinslot 12714 5")).toBe("greeting");
    expect(await output("redis-cli acl log")).toBe("");
    for (const line of ["FLUSHALL", "SELECT 14", "ACL LIST", "CONFIG SET timeout 1", "MONITOR", "CLUSTER JOIN-TOKEN"])
      await expect(redis.call(...(line.split(" ") as [string]))).rejects.toThrow("NOPERM");
  });

  step("admits nobody without a password, and no client to the peer port", async () => {
    const browser = await dial("a", 6379);
    browser.write("GET greeting\r\n");
    expect(String(await once(browser, "data"))).toMatch(/^-NOAUTH/);
    const peer = await dial("b", 7100, "app/proxy");
    await new Promise((resolve) => peer.on("error", resolve).on("close", resolve).resume());
    await expect.poll(() => host("b").read("journal"), WAIT).toMatch(/peer port: .* it is for clients only/);
  });

  step("archives its data and users", async () => {
    // The archiver may exit while the cluster forms, and this supervisor restarts nothing by itself.
    expect(await install("a")).toMatchObject({ code: 0 });
    const restored = (): Promise<Run> =>
      operator('sherd restore "$1" --match greeting --replace && sherd get greeting', host("a").path("srv/backups"));
    await output("redis-cli set greeting archived");
    await expect.poll(async () => (await output("sherd status")).includes("Newest restorable time"), WAIT).toBe(true);
    const file = join(top, "restored.jsonl");
    const exported = async (): Promise<string> => {
      rmSync(file, { force: true });
      await operator('sherd restore "$1" --users --output "$2"', host("a").path("srv/backups"), file);
      return readFileSync(file, "utf8");
    };
    await expect.poll(exported, WAIT).toMatch(/^(?=[^]*"archived")(?=[^]*"user operator on )/);
    expect(await restored()).toMatchObject({ code: 0, output: expect.stringMatching(/archived\n?$/) });
  });

  step("takes renewed certificates without a restart", async () => {
    expect(await sherd("init", folder(), "--renew")).toMatchObject({ code: 0 });
    for (const name of [...NODES, "app"]) expect(await install(name)).toMatchObject({ code: 0, started: [] });
    const served = async (): Promise<string> => (await dial("c", 6379)).getPeerCertificate().fingerprint256;
    await expect.poll(served, WAIT).toBe(new X509Certificate(textOf("c", "node.pem")).fingerprint256);
    expect(await client("app").get("greeting")).toBe("archived");
  });

  step("admits a further host and a further client, without a warning", async () => {
    expect(await sherd("init", folder(), "--add-host", `d=${addressOf("d")}`)).toMatchObject({ code: 0 });
    expect(await sherd("init", folder(), "--add-client", "billing")).toMatchObject({ code: 0 });
    expect(await install("d")).toMatchObject({ code: 0, output: "sherd is running.\n" });
    await output('sherd acl load "$1" && sherd wait --ready', folder("billing", "user.acl"));
    expect(await output(`redis-cli -h ${addressOf("d")} get greeting`)).toBe("archived");
    const billing = client("billing");
    expect(await billing.call("ACL", "WHOAMI")).toBe("billing");
    await billing.set("invoice", "1");
    expect(await billing.keys("*")).toEqual(["invoice"]);
    expect(await billing.flushdb()).toBe("OK");
    await expect(billing.select(0)).rejects.toThrow("NOPERM");
    expect(await client("app").get("greeting")).toBe("archived");
    const status = await output("sherd status");
    expect(status).toMatch(/^d +ready/m);
    expect(status).not.toContain("aclFile");
  });

  step("is reached by redis-cli while its first host is down", async () => {
    await host("a").stop();
    await expect.poll(() => output("redis-cli get greeting"), WAIT).toBe("archived");
  });

  step("does not form again on wiped hosts, unless the installers are told to", async () => {
    for (const each of hosts.values()) await each.stop();
    for (const name of NODES) rmSync(host(name).path("var/lib/sherd"), { recursive: true });
    for (const { code } of await Promise.all(NODES.map((name) => install(name)))) expect(code).toBe(1);
    await expect
      .poll(() => host("b").read("journal"), WAIT)
      .toMatch(/cannot bootstrap.*restore a backup.*sherd permit/);
    for (const name of NODES)
      expect(readdirSync(host(name).path(`var/lib/sherd/${name}`))).not.toContain("bootstrapped");

    for (const name of NODES) expect(await install(name, "--new-cluster")).toMatchObject({ code: 0 });
    await expect.poll(() => output("redis-cli dbsize"), WAIT).toBe("0");
    await expect.poll(() => NODES.flatMap(permitsOf), WAIT).toEqual([]);
  });

  step("can then restore the lost cluster's archive, beside which its own has begun", async () => {
    await output("sherd wait --ready");
    expect(await install("a")).toMatchObject({ code: 0 });
    await expect.poll(() => host("a").read("journal"), WAIT).toMatch(/beginning timeline 2[^]*completed a base/);
    await output('sherd restore "$1" --timeline 1 --users', host("a").path("srv/backups"));
    expect(await output("redis-cli get greeting")).toBe("archived");
  });
});
