import { execFileSync, spawnSync } from "node:child_process";
import { createPrivateKey, X509Certificate } from "node:crypto";
import {
  appendFileSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import { parse } from "yaml";
import { readAclFile } from "../daemon/acl-file.ts";
import { readClusterFile } from "../planning/cluster-file.ts";
import { ENCODINGS } from "../platform/testing/saved-ways.ts";
import { newKey } from "./certificates.ts";
import { parseHosts } from "./hosts.ts";
import { addClient, addHost, type Context, createSetup, renewSetup } from "./operations.ts";

const YEAR_MS = 365 * 86_400_000;
const HOSTS = "a=10.0.0.1,b=db2.example.com,1e3=fd00::3";
const SECRET = 'se cr$(et)`x`"#';
const BACKUP = {
  location: "s3://backups/my sherd",
  variables: { AWS_ACCESS_KEY_ID: "id", AWS_SECRET_ACCESS_KEY: SECRET, AWS_REGION: "eu-west-1" },
};
const [SERVER, CLIENT] = ["1.3.6.1.5.5.7.3.1", "1.3.6.1.5.5.7.3.2"];
const PAIRS = ["a/node", "b/node", "1e3/node", "a/backup", "b/backup", "app/proxy", "operator/operator"];

const has = (program: string): boolean => spawnSync("sh", ["-c", `command -v ${program}`]).status === 0;

function prepare(nowMs = Date.now()) {
  const top = mkdtempSync(join(tmpdir(), "sherd-setup-"));
  onTestFinished(() => rmSync(top, { recursive: true }));
  const warnings: string[] = [];
  const context: Context = { directory: join(top, "it's $a setup"), nowMs, warn: (text) => warnings.push(text) };
  const path = (name: string): string => join(context.directory, name);
  const read = (name: string): string => readFileSync(path(name), "utf8");
  const names = (): string[] => readdirSync(context.directory, { recursive: true, encoding: "utf8" }).sort();
  const files = (): Record<string, string> =>
    Object.fromEntries(names().flatMap((name) => (statSync(path(name)).isFile() ? [[name, read(name)]] : [])));
  const create = (hosts = HOSTS) => createSetup(context, parseHosts(hosts, "--hosts"), BACKUP);
  const certificate = (stem: string): X509Certificate => new X509Certificate(read(`${stem}.pem`));
  return { top, context, warnings, path, read, names, files, create, certificate };
}

async function created(nowMs?: number): Promise<ReturnType<typeof prepare>> {
  const prepared = prepare(nowMs);
  await prepared.create();
  return prepared;
}

const changed = (before: Record<string, string>, after: Record<string, string>): string[] =>
  Object.keys(after).filter((name) => after[name] !== before[name]);

const variablesAfter = (shell: string, file: string, env: object = {}): Record<string, string> =>
  JSON.parse(
    execFileSync(shell, ["-uc", 'set -a; . "$1"; "$2" -p "JSON.stringify(process.env)"', "-", file, process.execPath], {
      cwd: "/",
      env: { PATH: process.env["PATH"], ...env },
      encoding: "utf8",
      stdio: "pipe",
    }),
  ) as Record<string, string>;

describe("a new setup", () => {
  test.for([0o000, 0o277])("is private under the umask %d", async (umask) => {
    const { path, names, create } = prepare();
    const usual = process.umask(umask);
    await create().finally(() => process.umask(usual));
    for (const name of ["", ...names()]) {
      const stats = statSync(path(name));
      const mode = stats.isDirectory() || /(install|redis-cli)$/.test(name) ? 0o700 : 0o600;
      expect([name, stats.mode & 0o777]).toEqual([name, mode]);
    }
  });

  test("keeps each secret in the folders that need it", async () => {
    const { read, files } = await created();
    const holders = (secret: string): string[] =>
      Object.entries(files()).flatMap(([name, text]) => (text.includes(secret.trim()) ? [name] : []));
    const others = (name: string): string[] => holders(read(name)).filter((holder) => holder !== name);
    expect(others("operator/ca.key")).toEqual([]);
    expect(others("operator/passwords/operator")).toEqual([]);
    expect(others("operator/passwords/app")).toEqual(["app/app.env"]);
    expect(others("operator/passwords/proxy")).toEqual(["app/proxy.env"]);
    expect(others("operator/passwords/backup")).toEqual(["a/backup.env", "b/backup.env"]);
    expect(holders(SECRET)).toEqual(["a/backup.env", "b/backup.env", "operator/env"]);
    for (const stem of PAIRS) expect(others(`${stem}.key`)).toEqual([]);
  });

  test("has files that their readers take as they were meant", async () => {
    const { path, read } = await created();
    expect(readClusterFile(path("b/cluster.json"))).toMatchObject({ begun: true, preset: "redis", replicas: 3 });
    expect(parse(read("1e3/sherd.yaml"))).toMatchObject({ name: "1e3", aclFile: "users.acl" });
    const { users, warnings } = readAclFile(path("a/users.acl"));
    expect([users.map(({ name }) => name), warnings]).toEqual([["default", "operator", "backup", "proxy", "app"], []]);
    expect(variablesAfter("sh", path("a/backup.env"))).toMatchObject({
      ...BACKUP.variables,
      SHERD_ARCHIVE: BACKUP.location,
      SHERD_URL: "rediss://10.0.0.1:6379,db2.example.com:6379,[fd00::3]:6379",
    });
    expect(Object.keys(parse(read("a/compose.yaml")).services)).toEqual(["sherd", "sherd-archive"]);
  });

  test.for([
    ["a/node", [SERVER, CLIENT], "IP Address:10.0.0.1, DNS:a, DNS:localhost"],
    ["b/node", [SERVER, CLIENT], "DNS:db2.example.com, DNS:b, DNS:localhost"],
    ["1e3/node", [SERVER, CLIENT], "IP Address:FD00:0:0:0:0:0:0:3, DNS:localhost"],
    ["a/backup", [CLIENT], undefined],
    ["app/proxy", [CLIENT], undefined],
    ["operator/operator", [CLIENT], undefined],
  ] as const)("gives %s its usages and names", async ([stem, usages, names]) => {
    const { certificate } = await created();
    const { keyUsage, subjectAltName, validFrom } = certificate(stem);
    expect([keyUsage, subjectAltName?.replace(/(?<=localhost).*/, "")]).toEqual([usages, names]);
    expect(Date.parse(validFrom)).toBeLessThan(Date.now() - 3_600_000);
  });

  test.for([
    ["operator=10.0.0.1", "operator is taken"],
    ["App=10.0.0.1", "differs only in case from app"],
    ["a=10.0.0.1,A=10.0.0.2", "differs only in case from a"],
    ["..=10.0.0.1", "no valid name"],
    ["a/b=10.0.0.1", "no valid name"],
    ["-a=10.0.0.1", "no valid name"],
    ["a=10.0.0.1,b=10.0.0.1", "both have the host"],
  ] as const)("is not begun for %s", async ([hosts, says]) => {
    const { top, create } = prepare();
    await expect(create(hosts)).rejects.toThrow(says);
    expect(readdirSync(top)).toEqual([]);
  });

  test("replaces an unfinished operator's folder, but nothing else", async () => {
    const { path, names, files, create } = prepare();
    mkdirSync(path(".operator-abc"), { recursive: true });
    writeFileSync(path("notes"), "");
    await expect(create()).rejects.toThrow("contains notes");
    rmSync(path("notes"));
    await create();
    expect(names()).not.toContain(".operator-abc");
    const before = files();
    await expect(create()).rejects.toThrow("already has a setup");
    expect(files()).toEqual(before);
  });
});

describe("the operator's env", () => {
  test.for(["sh", "bash", "zsh"])("works in %s from any directory", async (shell, { skip }) => {
    if (!has(shell)) skip(`${shell} is not installed`);
    const { path, read } = await created();
    expect(variablesAfter(shell, path("operator/env"))).toMatchObject({
      ...BACKUP.variables,
      SHERD_PASSWORD: read("operator/passwords/operator").trim(),
      SHERD_CLIENT_KEY: path("operator/operator.key"),
      PATH: `${path("operator/bin")}:${process.env["PATH"]}`,
    });
  });

  test("leaves the shell's own credentials alone", async () => {
    const { path } = await created();
    const variables = variablesAfter("sh", path("operator/env"), { AWS_PROFILE: "me", AWS_REGION: "us-east-1" });
    expect([variables["AWS_SECRET_ACCESS_KEY"], variables["AWS_REGION"]]).toEqual([undefined, "us-east-1"]);
  });

  test.for(["sh", "bash", "zsh"])("replaces what another cluster's env has set, in %s", async (shell, { skip }) => {
    if (!has(shell)) skip(`${shell} is not installed`);
    const [first, second] = [await created(), prepare()];
    const variables = { AWS_ACCESS_KEY_ID: "other", AWS_SECRET_ACCESS_KEY: "other secret" };
    await createSetup(second.context, parseHosts(HOSTS, "--hosts"), { ...BACKUP, variables });
    const inherited = variablesAfter(shell, first.path("operator/env"));
    const after = variablesAfter(shell, second.path("operator/env"), inherited);
    expect(after).toMatchObject(variables);
    expect(after["AWS_REGION"]).toBeUndefined();
    const edited = { ...inherited, AWS_REGION: "mine" };
    expect(variablesAfter(shell, second.path("operator/env"), edited)["AWS_REGION"]).toBe("mine");
  });

  test("exports the storage variables, and keeps no copy of a secret that it has withdrawn", async () => {
    const { path } = await created();
    const environmentAfter = (script: string): string =>
      execFileSync("sh", ["-uc", `${script}; env`, path("operator/env")], {
        env: { PATH: process.env["PATH"] },
        encoding: "utf8",
      });
    expect(environmentAfter('. "$0"').split("\n")).toEqual(
      expect.arrayContaining(Object.entries(BACKUP.variables).map((entry) => entry.join("="))),
    );
    expect(environmentAfter('. "$0"; export AWS_PROFILE=me; . "$0"')).not.toContain(SECRET);
  });

  test("follows a folder that has moved, in bash", async () => {
    const { top, path } = await created();
    renameSync(path("operator"), join(top, "moved"));
    expect(variablesAfter("bash", join(top, "moved/env"))["SHERD_CLIENT_CA"]).toBe(join(top, "moved/ca.pem"));
  });

  test.for([
    ["get x", true, "-h 10.0.0.1 -p 6379 --user operator --tls"],
    ["-n 1 set -u x", true, "-h 10.0.0.1 -p 6379 --user operator --tls"],
    ["-h fd00::3 -p 7379 -c get x", true, "-h fd00::3 -p 6379 --user operator --tls"],
    ["-h elsewhere get x", false, "-h elsewhere get x"],
    ["-p 6400 get x", false, "-p 6400 get x"],
    ["-u redis://elsewhere get x", false, "-u redis://elsewhere get x"],
  ] as const)("lets `redis-cli %s` have the password: %s", async ([args, hasPassword, begins]) => {
    const { top, path, read } = await created();
    writeFileSync(join(top, "redis-cli"), '#!/bin/sh\necho "$*"; echo "${REDISCLI_AUTH-}"\n', { mode: 0o700 });
    const env = { PATH: `${top}:${process.env["PATH"]}` };
    const script = `. "$0"; redis-cli ${args}`;
    const [line = "", auth] = execFileSync("sh", ["-c", script, path("operator/env")], { env })
      .toString()
      .split("\n");
    const password = read("operator/passwords/operator").trim();
    expect([line.slice(0, begins.length), line.endsWith(args), line.includes(password)]).toEqual([begins, true, false]);
    expect(auth).toBe(hasPassword ? password : "");
  });
});

describe("a renewal", () => {
  test("changes only the certificates, which match their keys", async () => {
    const { context, path, read, files, certificate } = await created(Date.now() - YEAR_MS);
    appendFileSync(path("a/sherd.yaml"), "memoryMib: 512\n");
    appendFileSync(path("a/backup.env"), "AWS_REGION=us-east-1\n");
    const before = files();
    await renewSetup({ ...context, nowMs: Date.now() });
    expect(changed(before, files())).toEqual(PAIRS.map((stem) => `${stem}.pem`).sort());
    for (const stem of PAIRS) {
      expect(certificate(stem).checkPrivateKey(createPrivateKey(read(`${stem}.key`)))).toBe(true);
      expect(Date.parse(certificate(stem).validTo)).toBeGreaterThan(Date.now() + 0.99 * YEAR_MS);
    }
  });

  test.for([
    ["operator", ["operator/users.acl"]],
    ["backup", ["operator/users.acl", "a/backup.env", "b/backup.env"]],
    ["proxy", ["operator/users.acl", "app/proxy.env", "billing/proxy.env"]],
    ["app", ["operator/users.acl", "app/app.env", "app/user.acl"]],
    ["billing", ["billing/app.env", "billing/user.acl"]],
  ] as const)("names each file that lacks an edited password of %s", async ([user, stale]) => {
    const { context, path, warnings } = await created();
    await addClient(context, "billing");
    expect(warnings).toEqual([]);
    writeFileSync(path(`operator/passwords/${user}`), "edited-password\n");
    await renewSetup(context);
    expect(warnings.map((warning) => warning.split(" lacks the password ")[0])).toEqual(stale.map(path));
    expect(warnings.join()).not.toContain("edited-password");
  });

  test("names a file whose password merely contains the edited one", async () => {
    const { context, path, read, warnings } = await created();
    writeFileSync(path("operator/passwords/backup"), read("operator/passwords/backup").slice(0, 32));
    await renewSetup(context);
    expect(warnings.join()).toContain(`${path("a/backup.env")} lacks the password`);
  });

  test("completes a setup of which only the operator's folder exists", async () => {
    const { context, path, files } = await created();
    const before = files();
    for (const name of ["a", "b", "1e3", "app"]) rmSync(path(name), { recursive: true });
    await renewSetup(context);
    expect(Object.keys(files())).toEqual(Object.keys(before));
    expect(changed(before, files()).filter((name) => !/(node|backup|proxy|\/operator)\.(key|pem)$/.test(name))).toEqual(
      [],
    );
  });

  test.runIf(has("openssl"))("renews a CA near its end, so that either CA file verifies all certificates", async () => {
    const { top, context, path, read, warnings, certificate } = await created(Date.now() - 9.5 * YEAR_MS);
    writeFileSync(join(top, "old.pem"), read("operator/ca.pem"));
    await renewSetup({ ...context, nowMs: Date.now() });
    expect(warnings).toEqual([expect.stringContaining("The CA was near its end")]);
    expect(Date.parse(certificate("app/ca").validTo)).toBeGreaterThan(Date.now() + 9 * YEAR_MS);
    for (const ca of [join(top, "old.pem"), path("a/ca.pem")])
      execFileSync("openssl", ["verify", "-x509_strict", "-CAfile", ca, ...PAIRS.map((stem) => path(`${stem}.pem`))]);
  });

  test.for(Object.entries(ENCODINGS))("reads files that were saved with CRLF in %s", async ([, encode]) => {
    const { context, path, read, files } = await created();
    const before = files();
    const saved = Object.keys(before).filter(
      (name) => name.startsWith("operator/") || /(node\.key|y\.env)$/.test(name),
    );
    for (const name of saved) writeFileSync(path(name), encode(read(name).replaceAll("\n", "\r\n")));
    rmSync(path("app/app.env"));
    await renewSetup(context);
    const differing = changed(before, files()).filter((name) => !saved.includes(name));
    expect(differing).toEqual([
      "1e3/node.pem",
      "a/backup.pem",
      "a/node.pem",
      "app/proxy.pem",
      "b/backup.pem",
      "b/node.pem",
    ]);
    const password = before["operator/passwords/operator"]?.trim();
    expect(variablesAfter("sh", path("operator/env"))["SHERD_PASSWORD"]).toBe(password);
  });

  test.for([
    ["operator/ca.key", undefined, "ca.key cannot be read"],
    ["operator/ca.key", newKey(), "does not belong to"],
    ["operator/ca.pem", "", "ca.pem is not a certificate"],
    ["a/node.key", "", "node.key is not an unencrypted private key"],
    ["operator/passwords/app", "", "must have one password"],
    ["operator/setup.json", undefined, "setup.json does not exist"],
    ["operator/setup.json", "{", "setup.json"],
    [
      "operator/setup.json",
      '{"backup":{"location":"/srv","variables":{}},"archiver":"a","clients":[".."]}',
      "clients[0]",
    ],
  ] as const)("does not replace a broken %s", async ([name, text, says]) => {
    const { context, path, files } = await created();
    if (text === undefined) rmSync(path(name));
    else writeFileSync(path(name), text);
    await expect(renewSetup(context)).rejects.toThrow(says);
    expect(files()[name]).toBe(text);
  });
});

describe("an addition", () => {
  test("of a host changes only the lists of nodes, and can be repeated", async () => {
    const { context, path, files } = await created();
    const before = files();
    await addHost(context, { name: "d", host: "10.0.0.4" });
    const after = files();
    expect(changed(before, after).filter((name) => !/^d\/|cluster.json$/.test(name))).toEqual([
      "a/backup.env",
      "app/proxy.env",
      "b/backup.env",
      "operator/env",
    ]);
    expect(readClusterFile(path("d/cluster.json")).nodes.at(-1)).toMatchObject({ name: "d", joined: true });
    await addHost(context, { name: "d", host: "10.0.0.4" });
    expect(files()).toEqual(after);
  });

  test("of a client changes no other folder, and can be repeated", async () => {
    const { context, read, files } = await created();
    const before = files();
    await addClient(context, "billing");
    const after = files();
    const outside = changed(before, after).filter((name) => !name.startsWith("billing/"));
    expect(outside).toEqual(["operator/passwords/billing", "operator/setup.json", "operator/uncreated/billing"]);
    const password = read("operator/passwords/billing").trim();
    expect(read("billing/app.env")).toBe(`REDIS_URL=redis://billing:${password}@127.0.0.1:6379/14\n`);
    await addClient(context, "billing");
    expect(files()).toEqual(after);
  });

  test("of a client gives it a database of its own while there is one, or the one that it is to share", async () => {
    const { context, read } = await created();
    const databasesOf = (name: string) => / db=(\S+) /.exec(read(`${name}/user.acl`))?.[1];
    const record = join(context.directory, "operator", "setup.json");
    const withDatabases = (databases: unknown): void =>
      writeFileSync(record, JSON.stringify({ ...JSON.parse(read("operator/setup.json")), databases }));
    await addClient(context, "billing");
    await addClient(context, "shop");
    await addClient(context, "reports", "billing");
    expect(["app", "billing", "shop", "reports"].map(databasesOf)).toEqual(["0", "14", "13", "14"]);
    expect(read("operator/users.acl")).toMatch(/^user app .* db=0 /m);
    await expect(addClient(context, "shop", "app")).rejects.toThrow("has another database");
    await expect(addClient(context, "late", "nobody")).rejects.toThrow("is no client");
    withDatabases(Object.fromEntries(Array.from({ length: 15 }, (_, at) => [`c${at}`, at])));
    await expect(addClient(context, "late")).rejects.toThrow("add --share CLIENT");
    withDatabases(undefined);
    const warnings: string[] = [];
    await addClient({ ...context, warn: (text) => void warnings.push(text) }, "late");
    expect(warnings.join()).toContain("acl setuser app db=0");
  });

  test.for([
    ...["operator", "default", "backup", "Proxy", "app", "A", "notes", "..", "a b", ""].map(
      (name) => [`the client ${name}`, (context: Context) => addClient(context, name)] as const,
    ),
    ...["a=10.0.0.1", "a=10.0.0.4", "APP=10.0.0.4", "notes=10.0.0.4", "d=10.0.0.1", "d=127.0.0.1"].map(
      (text) => [`the host ${text}`, (context: Context) => addHost(context, parseHosts(text, "")[0] as never)] as const,
    ),
  ])("of %s is refused", async ([, add]) => {
    const { context, path, files } = await created();
    mkdirSync(path("notes"));
    const before = files();
    await expect(add(context)).rejects.toThrow("SHERD_CONFIG_INVALID: --add-");
    expect(files()).toEqual(before);
  });
});

test("a host that a new cluster file leaves out is named, and can be added again with its key", async () => {
  const { context, warnings, path, read, certificate } = await created();
  const withoutHost = read("operator/cluster.json");
  await addHost(context, { name: "d", host: "10.0.0.4" });
  const key = read("d/node.key");
  writeFileSync(path("operator/cluster.json"), withoutHost);
  await renewSetup(context);
  expect(warnings).toEqual([expect.stringContaining("The host d is not in the cluster file")]);

  await addHost(context, { name: "d", host: "10.0.0.5" });
  expect([read("d/node.key"), certificate("d/node").checkIP("10.0.0.5")]).toEqual([key, "10.0.0.5"]);
  await renewSetup(context);
  expect(warnings).toHaveLength(1);
});
