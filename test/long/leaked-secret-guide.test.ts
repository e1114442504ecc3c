/** The commands of docs/guide/leaked-secret.md, on three nodes with TLS, under an application that keeps writing. */
import { once } from "node:events";
import { cpSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { freePorts, SHERD_CLI } from "@sherd/testkit";
import { Redis } from "ioredis";
import { afterAll, beforeAll, describe, expect, onTestFailed, onTestFinished, test } from "vitest";
import { nextPassword, readRecord } from "../../packages/server/src/setup/index.ts";
import { type Run, run } from "../harness/external-programs.ts";
import { FakeHost } from "../harness/fake-host.ts";
import { blocksOf } from "../harness/production/blocks.ts";

const NODES = ["a", "b", "c"];
const WAIT = { timeout: 120_000, interval: 100 };
const BLOCKS = blocksOf("guide/leaked-secret.md");

/** Returns the lines of a section's blocks. */
const linesOf = (section: string): string[] =>
  BLOCKS.filter(({ heading }) => heading === section).flatMap(({ text }) => text.trimEnd().split("\n"));

describe.runIf(process.platform === "linux")("a secret has leaked", { timeout: 600_000 }, () => {
  const hosts = new Map<string, FakeHost>();
  let top: string;
  let proxyPort: number;
  let application: Application;

  const textOf = (path: string): string => readFileSync(join(top, path), "utf8");
  const host = (name: string): FakeHost => hosts.get(name) as FakeHost;
  /** The reserved port also makes the addresses unique, so the nodes can use the default ports. */
  const addressOf = (name: string): string => `127.${proxyPort >> 8}.${proxyPort & 255}.${NODES.indexOf(name) + 1}`;
  const proxyUrl = (setup: string): string =>
    `${/^REDIS_URL=(.*)/m.exec(textOf(`${setup}/app/app.env`))?.[1]}`.replace(":6379", `:${proxyPort}`);

  const inherited = Object.keys(process.env).filter((name) => name.startsWith("SHERD_"));
  const shell = (script: string): Promise<Run> =>
    run("sh", ["-ec", `unset ${inherited.join(" ")}; ${script}`], {
      cwd: top,
      env: { PATH: `${join(top, "bin")}:${process.env["PATH"]}` },
    });
  const operator = (script: string): Promise<Run> => shell(`. setup/operator/env; ${script}`);

  async function type(line: string | undefined): Promise<string> {
    const result = await operator(`${line}`);
    expect(result, line).toMatchObject({ code: 0 });
    expect(result.output, line).not.toMatch(/^warning:/m);
    return result.output;
  }

  const exits = (code: number, words: string) => ({ code, output: expect.stringContaining(words) });

  const install = (folder: string, name: string, ...args: string[]) =>
    host(name).install(join(top, folder), args, {
      SHERD_MEMORY_MIB: "512",
      ...(name === "app" && { SHERD_PROXY_OPTIONS: `--listen 127.0.0.1:${proxyPort}` }),
    });

  /** Runs the page's function to learn what it installs, and does that on the fake hosts. Returns the restarts. */
  async function installAll(line: string | undefined, before?: (name: string) => Promise<void>): Promise<string[]> {
    const stubs = `mkdir -p home; scp() { echo "$2"; cp -r "$2" home; }; sherd() { :; }
      ssh() { shift; (cd home && sh -c "sudo() { test -x \\$1 && echo \\$1; }; $*"); }`;
    const { output } = await shell(`${stubs}\n${BLOCKS[0]?.text}\n${line}`);
    const left = readdirSync(join(top, "home"), { recursive: true, withFileTypes: true }).filter((one) => one.isFile());
    expect(left.map(({ name }) => name)).toEqual(["app.env"]);
    const names = [...output.matchAll(/^setup\/(\w+)\n\1\/install$/gm)].map(([, name]) => `${name}`);
    expect(names).toEqual([...NODES, "app"]);
    const restarts: string[] = [];
    for (const name of names) {
      await before?.(name);
      const result = await install(`setup/${name}`, name);
      expect(result).toMatchObject({ code: 0 });
      restarts.push(...result.started.map((service) => `${name} ${service}`));
      if (result.started.includes("sherd")) await type("sherd wait --ready");
    }
    return restarts;
  }

  /** Logs in at a node, and never connects again. */
  function direct(name: string, setup: string, username: string): Redis {
    const password = textOf(`${setup}/operator/passwords/${username}`).trim();
    const tls = { ca: textOf("setup/operator/ca.pem") };
    const options = { username, password, tls, retryStrategy: () => null, enableReadyCheck: false };
    const redis = new Redis(6379, addressOf(name), options).on("error", () => {});
    onTestFinished(() => redis.disconnect());
    return redis;
  }

  /** As ioredis does by default, it sends a command again if its connection is closed before the reply. */
  class Application {
    static acknowledged = 0;
    readonly redis = new Redis(proxyUrl("setup"), { maxRetriesPerRequest: null }).on("error", () => {});
    #isRunning = true;
    readonly #writing = Promise.allSettled([this.#write(), this.#write()]);

    async #write(): Promise<void> {
      while (this.#isRunning) {
        await this.redis.incr("counter");
        Application.acknowledged += 1;
        await sleep(40);
      }
    }

    /** Checks that no write has failed, and that none is lost or doubled. */
    async stop(): Promise<void> {
      const before = Application.acknowledged;
      await expect.poll(() => Application.acknowledged, WAIT).toBeGreaterThan(before);
      this.#isRunning = false;
      expect(await this.#writing).toMatchObject([{ status: "fulfilled" }, { status: "fulfilled" }]);
      expect(Number(await this.redis.get("counter"))).toBe(Application.acknowledged);
      this.redis.disconnect();
    }
  }

  function step(name: string, body: () => Promise<void>): void {
    test(name, () => {
      onTestFailed(() => {
        for (const each of hosts.values()) console.error(`--- ${each.root}\n${each.read("journal").slice(-4_000)}`);
      });
      return body();
    });
  }

  beforeAll(async () => {
    top = mkdtempSync(join(tmpdir(), "sherd-leak-"));
    mkdirSync(join(top, "bin"));
    symlinkSync(SHERD_CLI, join(top, "bin", "sherd"));
    [proxyPort] = (await freePorts(1)) as [number];
    const list = NODES.map((name) => `${name}=${addressOf(name)}`).join(",");
    expect(await shell(`sherd init setup --hosts ${list} --backup /srv/backups`)).toMatchObject({ code: 0 });
    cpSync(join(top, "setup"), join(top, "leaked"), { recursive: true });
    for (const name of [...NODES, "app"]) hosts.set(name, new FakeHost(join(top, name), SHERD_CLI));
    for (const name of NODES) expect(await install(`setup/${name}`, name, "--new-cluster")).toMatchObject({ code: 0 });
    await type("sherd wait --ready");
    // The archiver may exit while the cluster forms, and this supervisor restarts nothing by itself.
    for (const name of ["a", "app"]) expect(await install(`setup/${name}`, name)).toMatchObject({ code: 0 });
    application = new Application();
  }, 600_000);

  afterAll(async () => {
    application?.redis.disconnect();
    for (const each of hosts.values()) await each.stop();
    rmSync(top, { recursive: true });
  });

  step("a rotation of the CA reaches round 2 on one host, and then its CA leaks too", async () => {
    const [first, install1, second] = linesOf("The CA");
    await expect.poll(async () => (await operator("sherd status --json")).output, WAIT).toMatch(/"connected": [1-9]/);
    await type(first);
    expect(await shell("sherd setup rotate ca --directory leaked")).toMatchObject(exits(1, "leaked is out of date"));
    await installAll(install1);
    expect(await type(second)).toContain("Round 2 of 3");
    expect(await install("setup/a", "a")).toMatchObject({ code: 0 });
  });

  step("the CA is replaced in rounds, none of which begins before the last is installed", async () => {
    const [first, install1, second, install2, third, install3, finish, ...more] = linesOf("The CA");
    expect(more).toEqual([]);
    const unfinished = textOf("setup/operator/ca-rotation/new.pem");
    expect(await type(first)).toContain("Round 1 of 3");
    const tooEarly = async (name: string): Promise<void> => {
      if (name !== "app") return;
      const refusal = await operator("sherd setup rotate ca --timeout 0");
      expect(refusal).toMatchObject({
        code: 1,
        output: expect.stringMatching(/round 1 is not in use on .*the proxy on/),
      });
    };
    expect(await installAll(install1, tooEarly)).toEqual([]);
    expect(await type(second)).toContain("Round 2 of 3");

    // The command was interrupted after it had recorded the round, and while it replaced the operator's key.
    cpSync(join(top, "leaked/operator/operator.pem"), join(top, "setup/operator/operator.pem"));
    cpSync(join(top, "leaked/b"), join(top, "setup/b"), { recursive: true });
    expect(await operator("sherd setup rotate ca --timeout 0")).toMatchObject(exits(1, "2 is not in use on a, b, c"));
    expect(await installAll(install2)).toEqual([]);

    expect(await type(third)).toContain("Round 3 of 3");
    expect(await operator(`${finish} --timeout 0`)).toMatchObject(exits(1, "3 is not in use on a, b, c"));
    expect(await installAll(install3)).toEqual(["a sherd", "b sherd", "c sherd"]);
    expect(await type(finish)).toContain("No node accepts the old CA");
    for (const file of ["a/node.key", "b/node.key", "a/backup.key", "app/proxy.key", "operator/ca.key"])
      expect(textOf(`setup/${file}`), file).not.toBe(textOf(`leaked/${file}`));
    expect(host("b").read("etc/sherd/ca.pem")).not.toContain(textOf("leaked/operator/ca.pem"));
    expect(host("b").read("etc/sherd/ca.pem")).not.toContain(unfinished);
  });

  step("the passwords are replaced, and only the connections with an old one are closed", async () => {
    const [rotate, source, installs, finish, ...more] = linesOf("Passwords");
    expect(more).toEqual([]);
    // The command was interrupted after it had recorded one password.
    const recorded = nextPassword(readRecord(join(top, "setup")), "app");
    expect(await operator("sherd setup rotate app --finish")).toMatchObject(exits(1, "repeat the interrupted command"));
    expect(await type(rotate)).not.toMatch(/[\da-f]{64}/);
    expect(proxyUrl("setup")).toContain(recorded);
    await type(source);
    expect(await installAll(installs)).toEqual(["a sherd-archive", "app sherd-proxy"]);
    await application.stop();
    application = new Application();

    const former = ["app", "backup", "operator"].map((user, at) => direct(`${NODES[at]}`, "leaked", user));
    former.push(new Redis(proxyUrl("leaked"), { retryStrategy: () => null }).on("error", () => {}));
    for (const redis of former) expect(await redis.ping()).toBe("PONG");
    const ends = former.map((redis) => new Promise((resolve) => redis.on("end", resolve)));
    const current = direct("b", "setup", "app");
    await once(current, "ready");
    await type(finish);
    // The proxy notices the loss of its connection at the client's next command, at the latest.
    await expect(former.at(-1)?.incr("counter")).rejects.toThrow();
    await Promise.all(ends);
    expect(await current.ping()).toBe("PONG");
    for (const user of ["app", "backup", "proxy", "operator"])
      await expect(once(direct("c", "leaked", user), "ready"), user).rejects.toThrow("WRONGPASS");
  });

  step("no old file brings a secret back", async () => {
    for (const file of ["leaked/app/user.acl", "leaked/operator/users.acl"])
      expect(await operator(`sherd acl load ${file}`)).toMatchObject(exits(2, "Nothing was loaded"));
    await type("sherd init setup --add-client billing");
    cpSync(join(top, "setup"), join(top, "earlier"), { recursive: true });
    const load = "sherd acl load setup/billing/user.acl";
    await type(`${load} && sherd export users.jsonl --users && redis-cli acl deluser billing`);
    expect(await shell("sherd setup rotate app --directory earlier")).toMatchObject(exits(1, "earlier is out of date"));
    expect(await operator(load)).toMatchObject(exits(2, "Nothing was loaded"));
    expect(await operator(`sherd setup rotate billing && ${load}`)).toMatchObject(exits(0, "Loaded 1 user"));
    expect(await operator("sherd import users.jsonl --users --skip-existing")).toMatchObject(
      exits(0, "were: billing."),
    );
    await expect(once(direct("b", "earlier", "billing"), "ready")).rejects.toThrow("WRONGPASS");
    for (const name of ["b", "app"]) expect(await install(`leaked/${name}`, name)).toMatchObject(exits(1, "is older"));
    // The installer of 0.10.0 has no such check.
    await host("b").stop();
    writeFileSync(host("b").path("etc/sherd/users.acl"), textOf("leaked/b/users.acl"));
    expect(await install("setup/b", "b")).toMatchObject({ code: 0, started: ["sherd"] });
    await type("sherd wait --ready");
    await expect(once(direct("b", "leaked", "app"), "ready")).rejects.toThrow("WRONGPASS");
    for (const line of linesOf("Afterwards")) await type(line);
  });

  step("a person gets a user, whose rotation names the node that it has missed", async () => {
    await type("sherd setup add-operator alice");
    const whoami = (): Promise<Run> => shell(". setup/alice/env; redis-cli acl whoami");
    await expect.poll(whoami, WAIT).toMatchObject({ output: "alice\n" });
    const old = textOf("setup/alice/password");
    await type("sherd setup rotate alice");
    expect(textOf("setup/alice/password")).not.toBe(old);
    await application.stop();
    await host("c").stop();
    // The cluster may first have to elect a leader.
    await expect
      .poll(() => operator("sherd setup rotate alice --finish"), WAIT)
      .toMatchObject(exits(1, "has missed c,"));
    expect(await whoami()).toMatchObject({ output: "alice\n" });
  });
});
