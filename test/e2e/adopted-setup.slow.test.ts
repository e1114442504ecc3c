/** The folders of `sherd setup adopt` and their installer, with a program that only sleeps in place of sherd. */
import { X509Certificate } from "node:crypto";
import { appendFileSync, cpSync, existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import * as folders from "../../packages/server/src/setup/index.ts";
import { FakeHost } from "../harness/fake-host.ts";

const USERS = {
  app: "on #1 ~* &* +@all -@admin",
  billing: "on #2 ~billing:* db=1,14 +@all -@admin",
  alice: "on #3 ~* &* +@all",
  former: "off #4 ~* &* +@all",
  prometheus: "on #5 -@all +info",
};

test.runIf(process.platform === "linux")(
  "an adoption keeps permissions, settings and keys",
  { timeout: 180_000 },
  async () => {
    const top = mkdtempSync(join(tmpdir(), "sherd-adopted-"));
    const path = (name: string): string => join(top, name);
    const read = (name: string): string => readFileSync(path(name), "utf8");
    writeFileSync(path("sherd"), '#!/bin/sh\n[ "$1" = --version ] || exec /bin/sleep 300\n', { mode: 0o700 });
    const host = new FakeHost(path("host"), path("sherd"));
    onTestFinished(async () => {
      await host.stop();
      rmSync(top, { recursive: true });
    });
    const contextOf = (name: string) => ({ directory: path(name), nowMs: Date.now(), warn: expect.fail });
    const backup = { location: "s3://backups/sherd", variables: { AWS_REGION: "eu-west-1" } };
    const hosts = folders.parseHosts("a=10.0.0.1,b=10.0.0.2,c=10.0.0.3", "");
    const { setup: lost } = await folders.createSetup(contextOf("lost"), hosts, backup);
    appendFileSync(path("lost/app/proxy.env"), "SHERD_HTTP_PASSWORD=secret\n");
    expect(await host.install(path("lost/app"))).toMatchObject({ code: 0 });

    cpSync(path("lost/b"), path("found"), { recursive: true });
    writeFileSync(path("found/rescue.json"), '{"user":"rescue","password":"x"}');
    const found = folders.readInstalledHost(path("found"));
    const users = new Map(Object.entries(USERS).map(([name, rules]) => [name, rules.split(" ")]));
    const findings = { host: found, backup, members: lost.cluster.nodes, users, clients: undefined, stamps: ["stamp"] };
    expect(found.backup).toEqual(backup);
    expect(() => folders.interruptedAdoption(path("lost"), found)).toThrow("is not empty");
    await folders.recordAdoption(path("setup"), findings, Date.now());
    expect(folders.interruptedAdoption(path("setup"), found)).toEqual(["stamp"]);
    const { setup } = await folders.derive(folders.readRecord(path("setup")), contextOf("setup"), true);
    expect(folders.usersOf(setup)).toEqual(["operator", "backup", "proxy", "app", "billing", "alice"]);
    expect(folders.archiversOf(setup).sort()).toEqual(["a", "b"]);
    expect(read("setup/billing/user.acl")).toMatch(/^user billing #\w{64} on ~billing:\* db=1,14 \+@all -@admin\n$/);
    expect(read("setup/billing/app.env")).toMatch(/\/14\n$/);

    const refused = await host.install(path("setup/app"));
    expect(refused).toMatchObject({
      code: 1,
      output: expect.stringMatching(/^(?!.*secret).* for SHERD_HTTP_PASSWORD\./),
    });
    appendFileSync(path("setup/app/proxy.env"), "SHERD_HTTP_PASSWORD=secret\n");
    expect(await host.install(path("setup/app"))).toMatchObject({ code: 0, started: ["sherd-proxy"] });
    expect(host.read("etc/sherd/proxy.key")).toBe(read("lost/app/proxy.key"));

    // The first round cannot end while a host is gone, so the new CA signs for its successor.
    expect(existsSync(path("setup/c/node.pem"))).toBe(false);
    const replaced = folders.withHostAt(setup, { name: "c", host: "10.0.0.4" });
    folders.recordReplacement(replaced, "c");
    await folders.derive(replaced, contextOf("setup"), false);
    const authority = new X509Certificate(read("setup/operator/ca-rotation/new.pem"));
    expect(new X509Certificate(read("setup/c/node.pem")).verify(authority.publicKey)).toBe(true);

    folders.recordCaRound(replaced, 2);
    await folders.derive(replaced, contextOf("setup"), false);
    // `scp -r` leaves the files of the previous copy on the host.
    writeFileSync(path("setup/app/proxy.kept"), "");
    writeFileSync(path("setup/app/proxy.env"), read("setup/app/proxy.env").replace("=secret", "=other"));
    expect(await host.install(path("setup/app"))).toMatchObject({ code: 0, started: ["sherd-proxy"] });
  },
);
