/** The commands of docs/guide/lost-host.md and lost-setup.md, beside an application that loses and doubles no write. */
import { appendFileSync, existsSync, mkdtempSync, readFileSync, renameSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { freePorts } from "@sherd/testkit";
import { Redis } from "ioredis";
import { afterAll, beforeAll, describe, expect, onTestFailed, test } from "vitest";
import { hashOf } from "../../packages/server/src/setup/users.ts";
import { commandsUnder, GuideSetup } from "../harness/guide-setup.ts";

const WAIT = { timeout: 120_000, interval: 500 };
const WRITE_INTERVAL_MS = 200;

/** Appends 1, 2, 3 and so on to a list, so each reply must be the number that was sent. */
class Application {
  readonly #redis: Redis;
  readonly #running: Promise<void>;
  readonly #faults: unknown[] = [];
  written: number;
  #isStopping = false;

  constructor(url: string, written = 0) {
    this.written = written;
    this.#redis = new Redis(url, { maxRetriesPerRequest: null });
    // The tests' supervisor has no socket activation, so a proxy that restarts refuses connections for a moment.
    this.#redis.on("error", () => {});
    this.#running = this.#write().catch((error: unknown) => void this.#faults.push(error));
  }

  async #write(): Promise<void> {
    while (!this.#isStopping) {
      expect(await this.#redis.rpush("numbers", this.written + 1)).toBe(this.written + 1);
      this.written += 1;
      await sleep(WRITE_INTERVAL_MS);
    }
  }

  async writesOn(): Promise<void> {
    const before = this.written;
    await expect.poll(() => this.written > before + 1 || this.#faults.length > 0, WAIT).toBe(true);
    expect(this.#faults).toEqual([]);
  }

  async stop(): Promise<void> {
    this.#isStopping = true;
    await this.#running;
    this.disconnect();
    expect(this.#faults).toEqual([]);
  }

  disconnect(): void {
    this.#isStopping = true;
    this.#redis.disconnect();
  }
}

describe.runIf(process.platform === "linux")("a cluster from sherd init", { timeout: 400_000 }, () => {
  let top: string;
  let guide: GuideSetup;
  let application: Application | undefined;

  const read = (name: string): string => readFileSync(guide.path(name), "utf8");
  async function refused(line: string, why: string): Promise<void> {
    const before = read("setup/operator/setup.json") + read("setup/operator/cluster.json");
    expect(await guide.try(line)).toMatchObject({ code: 1, output: expect.stringContaining(why) });
    expect(read("setup/operator/setup.json") + read("setup/operator/cluster.json")).toBe(before);
  }

  function step(name: string, body: () => Promise<void>): void {
    test(name, async () => {
      onTestFailed(() => console.error(guide.journals()));
      await body();
      await application?.writesOn();
    });
  }

  beforeAll(async () => {
    top = mkdtempSync(join(tmpdir(), "sherd-lost-"));
    guide = new GuideSetup(top, (await freePorts(1))[0] as number);
  });

  afterAll(async () => {
    application?.disconnect();
    await guide.stop();
    rmSync(top, { recursive: true });
  });

  step("gives up no host that it needs", async () => {
    await guide.type("sherd init setup --hosts a=10.0.0.1,b=10.0.0.2,c=10.0.0.3 --backup /srv/backups");
    await guide.type(`${commandsUnder("production.md", "3. Start the nodes and the proxy")}sherd wait --ready`);
    application = new Application(guide.url());
    await refused("sherd setup replace-host a=10.0.0.4", "a is running");
    await refused("sherd setup remove-host a", "too few hosts would remain");
  });

  step("replaces the host of its archiver", async () => {
    await guide.host(1).stop();
    const [replace = "", ...installs] = commandsUnder("lost-host.md", "Replace it").split("\n");
    // The command is refused until the other nodes have noticed the loss, and have elected leaders.
    await expect.poll(() => guide.try(replace), WAIT).toMatchObject({ code: 0 });
    const { started } = await guide.type([replace, ...installs].join("\n"));
    expect(started).toEqual(["4 sherd", "4 sherd-archive", "10 sherd-proxy"]);
    const key = read("setup/a/node.key");
    expect((await guide.type(replace)).output).toContain("a already runs on");
    expect(read("setup/a/node.key")).toBe(key);
  });

  step("removes a running founder", async () => {
    await guide.type("sherd cluster replicas 2 --yes");
    await guide.type(commandsUnder("lost-host.md", "Or remove it"));
    await guide.host(2).stop();
    const report: unknown = JSON.parse((await guide.type("sherd setup remove-host b --json")).output);
    expect(report).toMatchObject({ ok: true, hosts: ["a", "c"], retired: ["b"], archivers: ["a"] });
    expect(existsSync(guide.path("setup/b"))).toBe(false);
  });

  step("gets a new setup, which knows what the host's files have missed, and ends the old secrets", async () => {
    const [oldPassword, oldUrl] = [read("setup/operator/passwords/operator").trim(), guide.url()];
    renameSync(guide.path("setup"), guide.path("lost"));
    appendFileSync(guide.host(3).path("etc/sherd/sherd.yaml"), "logLevel: info\n");
    // The host a has had another address since the second step.
    const [copy = "", ...rest] = commandsUnder("lost-setup.md", "Rebuild the folder")
      .replaceAll("10.0.0.1", "10.0.0.4")
      .split("\n");
    // A test's host has its files below a directory, which their contents name too.
    await guide.type([copy, `sed -i 's|${guide.host(4).root}||' found/*.env found/*.yaml`, ...rest].join("\n"));
    expect(JSON.parse(read("setup/operator/setup.json"))).toMatchObject({
      clients: ["app"],
      retired: { hosts: ["b"] },
    });
    const installs = `scp -r setup/a 10.0.0.4: && ssh 10.0.0.4 sudo a/install
scp -r setup/c 10.0.0.3: && ssh 10.0.0.3 sudo c/install
scp -r setup/app 10.0.0.10: && ssh 10.0.0.10 sudo app/install && sherd wait --ready`;
    const steps = commandsUnder("lost-setup.md", "Replace the secrets").replaceAll(/^install_all.*/gm, installs);
    const lines = steps.trim().replaceAll("rotate ca", "rotate ca --timeout 300").split("\n");
    const { started } = await guide.type(lines.slice(0, -1).join("\n"));
    // Only the last round restarts the nodes.
    expect(started.filter((line) => line.endsWith(" sherd"))).toEqual(["4 sherd", "3 sherd"]);
    expect(guide.host(3).read("etc/sherd/sherd.yaml")).toContain("logLevel: info");

    await application?.writesOn();
    expect(guide.url()).not.toBe(oldUrl);
    await application?.stop();
    application = new Application(guide.url(), application?.written);
    const { output } = await guide.type(`${lines.at(-1)}\nredis-cli acl list`);
    expect(output).toMatch(/^user operator /m);
    expect(output).not.toMatch(new RegExp(`^user rescue|${hashOf(oldPassword)}|#.* #`, "m"));
  });

  step("gets a new setup from a host without an archiver, with a client that it cannot recognize", async () => {
    await guide.type("redis-cli acl setuser reports on '>old' '~reports:*' db=3 +@read");
    renameSync(guide.path("setup"), guide.path("lost-again"));
    const lines = commandsUnder("lost-setup.md", "Rebuild the folder").replaceAll("10.0.0.1", "10.0.0.3");
    await guide.type(lines.replace("/sherd/a", "/sherd/c").split("\n").slice(0, 2).join("\n"));
    const adopt = "sherd setup adopt found --clients";
    for (const [options, why] of [
      ["app", "has no backup.env"],
      ["app,nobody --backup /srv/other", "has no user nobody"],
    ] as const)
      expect(await guide.try(`${adopt} ${options}`)).toMatchObject({ code: 2, output: expect.stringContaining(why) });
    await guide.type(`${adopt} app,reports --backup /srv/other`);
    expect(JSON.parse(read("setup/operator/setup.json"))).toMatchObject({ archiver: "c", clients: ["app", "reports"] });
    expect(read("setup/c/backup.env")).toMatch(/^SHERD_ARCHIVE=\/srv\/other$/m);
    expect(read("setup/reports/app.env")).toMatch(/\/3\n$/);
    const { output } = await guide.type("redis-cli acl list");
    const hashes = [hashOf("old"), hashOf(read("setup/operator/passwords/reports").trim())];
    expect(output).toContain(`user reports on #${hashes.join(" #")} ~reports:*`);
    // The secrets leak before the CA of the adoption is in use.
    const adopted = read("setup/operator/ca-rotation/new.key");
    expect((await guide.type("sherd setup rotate ca --begin")).output).toContain("Round 1 of 3");
    expect(read("setup/operator/ca-rotation/new.key")).not.toBe(adopted);
    const { started } = await guide.type("scp -r setup/c 10.0.0.3: && ssh 10.0.0.3 sudo c/install");
    expect(started).toEqual(["3 sherd-archive"]);
  });

  test("gives up no host while a quorum is missing", async () => {
    await application?.stop();
    await guide.host(3).stop();
    const attempt = async (): Promise<string> => (await guide.try("sherd setup replace-host c=10.0.0.5")).output;
    await expect.poll(attempt, WAIT).toContain("Nothing was changed: a shard or the cluster map has no leader.");
  });
});
