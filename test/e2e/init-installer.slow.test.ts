/** The installer of `sherd init`, with a program that only sleeps in place of sherd. */
import {
  appendFileSync,
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import { parse } from "yaml";
import {
  addClient,
  addHost,
  addStamp,
  createSetup,
  parseHosts,
  renewSetup,
} from "../../packages/server/src/setup/index.ts";
import { deployText } from "../harness/deployments.ts";
import { FakeHost } from "../harness/fake-host.ts";

/** As a node does, it creates its store, or removes its permit and exits some time later if the cluster refuses it. */
const SHERD = `#!/bin/sh
if [ "$1" = --version ] || [ -n "\${FAKE_EXIT-}" ]; then exit; fi
printf '%s|' "$@" >>"\${FAKE_ARGUMENTS:-/dev/null}"
if [ "$1" = node ]; then
  data=\${3%/etc/sherd/sherd.yaml}/var/lib/sherd
  if [ -n "\${FAKE_REFUSED-}" ]; then /bin/sleep 1 && rm "$data"/new-cluster-* && exit 3; fi
  mkdir -p "$data/$(sed -n 's/^name: "\\(.*\\)"/\\1/p' "$3")/store"
fi
exec /bin/sleep 300
`;

const WAIT = { timeout: 60_000 };

async function prepare() {
  const top = mkdtempSync(join(tmpdir(), "sherd-installer-"));
  writeFileSync(join(top, "sherd program"), SHERD, { mode: 0o700 });
  const host = new FakeHost(join(top, "host"), join(top, "sherd program"));
  onTestFinished(async () => {
    await host.stop();
    rmSync(top, { recursive: true });
  });
  const contextOf = (name: string) => ({ directory: join(top, name), nowMs: Date.now(), warn: () => {} });
  const create = (name: string) =>
    createSetup(contextOf(name), parseHosts("a=127.0.0.1,b=127.0.0.2,c=127.0.0.3", ""), {
      location: "/srv/my backups",
      variables: {},
    });
  const { setup } = await create("setup");
  const folder = (...names: string[]): string => join(setup.directory, ...names);
  const permit = host.path(`var/lib/sherd/new-cluster-${setup.cluster.cluster}`);
  const becomeMember = (): void => {
    mkdirSync(host.path("var/lib/sherd/a"), { recursive: true });
    writeFileSync(host.path("var/lib/sherd/a/bootstrapped"), "");
  };
  return { top, host, context: contextOf("setup"), create, folder, permit, becomeMember };
}
type Prepared = Awaited<ReturnType<typeof prepare>>;

describe.runIf(process.platform === "linux")("the installer", { timeout: 180_000 }, () => {
  test.for(["systemd", "compose"])("restarts only what has changed, with %s", async (supervisor) => {
    const flags = supervisor === "compose" ? ["--compose"] : [];
    const { host, context, folder, permit, becomeMember } = await prepare();
    const first = await host.install(folder("a"), ["--new-cluster", ...flags]);
    expect(first).toMatchObject({ code: 0, started: ["sherd", "sherd-archive"] });
    expect(first.output).toContain("sherd is running.\nsherd-archive is running.\n");
    expect(existsSync(permit)).toBe(true);
    expect(await host.install(folder("app"), flags)).toMatchObject({ code: 0, started: ["sherd-proxy"] });
    for (const name of readdirSync(host.path("etc/sherd")))
      expect([name, statSync(host.path(`etc/sherd/${name}`)).mode & 0o077]).toEqual([name, 0]);

    becomeMember();
    const certificate = host.read("etc/sherd/node.pem");
    await renewSetup(context);
    expect(await host.install(folder("a"), ["--new-cluster"])).toMatchObject({ code: 0, started: [] });
    expect(await host.install(folder("app"))).toMatchObject({ code: 0, started: [] });
    expect(host.read("etc/sherd/node.pem")).not.toBe(certificate);
    expect(existsSync(permit)).toBe(false);

    await addHost(context, { name: "d", host: "127.0.0.4" });
    expect(await host.install(folder("a"))).toMatchObject({ code: 0, started: ["sherd-archive"] });
    expect(host.read("etc/sherd/cluster.json")).toContain("127.0.0.4");
    appendFileSync(folder("a", "sherd.yaml"), "memoryMib: 512\n");
    expect(await host.install(folder("a"))).toMatchObject({ code: 0, started: ["sherd"] });
  });

  test("restarts no node for a changed users.acl, and keeps the next start from taking it for an edit", async () => {
    const { host, folder, becomeMember } = await prepare();
    await host.install(folder("a"), ["--new-cluster"]);
    becomeMember();
    writeFileSync(host.path("var/lib/sherd/a/configured-users"), "");
    appendFileSync(folder("a", "users.acl"), "user reader on\n");
    expect(await host.install(folder("a"))).toMatchObject({ code: 0, started: [] });
    expect(host.read("etc/sherd/users.acl")).toContain("user reader");
    expect(readdirSync(host.path("var/lib/sherd/a"))).not.toContain("configured-users");
  });

  test("names the real program and the backup's directory in the drop-in", async () => {
    const { top, host, folder } = await prepare();
    await host.install(folder("a"), ["--new-cluster"]);
    const dropIn = host.read("etc/systemd/system/sherd-archive.service.d/init.conf");
    expect(dropIn).toContain(`ExecStart=\nExecStart="${top}/sherd program" backup \${SHERD_ARCHIVE} --follow`);
    expect(dropIn).toContain(`ReadWritePaths="${host.path("srv/my backups")}"`);
    expect(statSync(host.path("srv/my backups")).mode & 0o777).toBe(0o700);
  });

  test("names the current revision of a snap", async () => {
    const { host, folder } = await prepare();
    const revision = host.path("snap/node/11560/bin/node");
    mkdirSync(dirname(revision), { recursive: true });
    writeFileSync(revision, `#!/bin/sh\necho '${revision}'\n`, { mode: 0o700 });
    symlinkSync("11560", host.path("snap/node/current"));
    symlinkSync(revision, host.path("bin/node"));
    expect(await host.install(folder("app"))).toMatchObject({ code: 0 });
    const dropIn = host.read("etc/systemd/system/sherd-proxy.service.d/init.conf");
    expect(dropIn).toContain(`"PATH=${host.path("snap/node/current/bin")}:`);
  });

  test.for(["systemd", "compose"])("follows edits of the archive and of the options, with %s", async (supervisor) => {
    const flags = supervisor === "compose" ? ["--compose"] : [];
    const { host, folder } = await prepare();
    const variables = { FAKE_ARGUMENTS: host.path("arguments") };
    const expectArguments = (text: string) => expect.poll(() => host.read("arguments"), WAIT).toContain(text);
    const access = (): string =>
      host.read(
        flags.length > 0 ? "etc/sherd/archive-mount.yaml" : "etc/systemd/system/sherd-archive.service.d/init.conf",
      );
    const first = ["--new-cluster", ...flags];
    appendFileSync(folder("a", "backup.env"), "SHERD_ARCHIVE='/srv/moved'\nSHERD_BACKUP_OPTIONS='--keep-days 30'\n");
    expect(await host.install(folder("a"), first, variables)).toMatchObject({ code: 0 });
    await expectArguments(`backup|${host.path("srv/moved")}|--follow|--keep-days|7|--users|--keep-days|30|`);
    expect(access()).toContain(host.path("srv/moved"));

    appendFileSync(host.path("etc/sherd/backup.env"), "SHERD_ARCHIVE=s3://bucket/path\n");
    expect(await host.install(folder("a"), first, variables)).toMatchObject({ code: 0, started: ["sherd-archive"] });
    await expectArguments("backup|s3://bucket/path|");
    expect(access()).not.toMatch(/srv|bucket/);

    appendFileSync(folder("app", "proxy.env"), "SHERD_PROXY_OPTIONS='--max-clients 5'\n");
    expect(await host.install(folder("app"), flags, variables)).toMatchObject({ code: 0 });
    await expectArguments("proxy|--max-clients|5|");
  });

  test("has Compose projects that deploy/compose.yaml does not share", async () => {
    const { folder } = await prepare();
    const texts = [
      deployText("compose.yaml"),
      ...["a", "app"].map((name) => readFileSync(folder(name, "compose.yaml"), "utf8")),
    ];
    expect(new Set(texts.map((text) => (parse(text) as { name: string }).name)).size).toBe(3);
  });

  test("removes the containers of the project `sherd` before it replaces their Compose file", async () => {
    const { host, folder } = await prepare();
    const current = readFileSync(folder("b", "compose.yaml"), "utf8");
    writeFileSync(folder("b", "compose.yaml"), current.replace(/^name: .*/m, "name: sherd"));
    await host.install(folder("b"), ["--new-cluster", "--compose"]);
    writeFileSync(folder("b", "compose.yaml"), current);
    const logs = `case $4 in up | down) echo "$4 $(grep ^name: "$3")" >>'${host.path("calls")}' ;; esac\n`;
    writeFileSync(
      host.path("bin/docker"),
      host.read("bin/docker").replace("\n", () => `\n${logs}`),
    );
    for (let run = 0; run < 2; run += 1) expect(await host.install(folder("b"))).toMatchObject({ code: 0 });
    expect(host.read("calls")).toBe("down name: sherd\nup name: sherd-host\nup name: sherd-host\n");
  });

  test("restarts a node for a removed CA, even if its host's client is installed first", async () => {
    const { host, folder } = await prepare();
    await host.install(folder("b"), ["--new-cluster"]);
    appendFileSync(host.path("etc/sherd/ca.pem"), host.read("etc/sherd/ca.pem"));
    await host.install(folder("app"));
    expect(await host.install(folder("b"))).toMatchObject({ code: 0, started: ["sherd"] });
  });

  test("creates the user before it asks to give it an existing archive", async () => {
    const { host, folder } = await prepare();
    mkdirSync(host.path("srv/my backups/earlier"), { recursive: true });
    const stubs = {
      id: `case $1 in -[ug]) echo 0 ;; *) [ -e '${host.path("user")}' ] ;; esac`,
      useradd: `: >'${host.path("user")}'`,
      test: `[ -e '${host.path("given")}' ]`,
    };
    for (const [name, body] of Object.entries(stubs))
      writeFileSync(host.path(`bin/${name}`), `#!/bin/sh\n${body}\n`, { mode: 0o700 });
    const { code, output } = await host.install(folder("a"), ["--new-cluster"]);
    expect([code, existsSync(host.path("user")), existsSync(host.path("etc/sherd"))]).toEqual([1, true, false]);
    expect(output).toContain(`sudo chown -R sherd: '${host.path("srv/my backups")}/'`);
    writeFileSync(host.path("given"), "");
    expect(await host.install(folder("a"), ["--new-cluster"])).toMatchObject({ code: 0 });
  });

  test.for([
    ["sherd.yaml", "etc/sherd/sherd.yaml"],
    ["sherd.service", "etc/systemd/system/sherd.service"],
  ] as const)("keeps an edit of %s on the host, and refuses a conflicting one", async ([name, path]) => {
    const { host, folder } = await prepare();
    await host.install(folder("b"), ["--new-cluster"]);
    appendFileSync(host.path(path), "# on the host\n");
    expect(await host.install(folder("b"))).toMatchObject({ code: 0, started: [] });
    appendFileSync(folder("b", name), "# in the folder\n");
    expect(await host.install(folder("b"))).toMatchObject({
      code: 1,
      output: expect.stringContaining("Make them equal"),
    });
    expect(host.read(path)).toContain("# on the host");
  });

  test("leaves a host's proxy to the client that has installed it", async () => {
    const { host, context, folder } = await prepare();
    await addClient(context, "billing");
    await host.install(folder("app"));
    const key = host.read("etc/sherd/proxy.key");
    const second = await host.install(folder("billing"));
    expect(second).toEqual({ code: 0, started: [], output: expect.stringContaining("serves billing too") });
    expect(host.read("etc/sherd/proxy.key")).toBe(key);
  });

  test("fails if --new-cluster meets a cluster that refuses the node", async () => {
    const { host, folder } = await prepare();
    const { code, output } = await host.install(folder("b"), ["--new-cluster"], { FAKE_REFUSED: "yes" });
    expect({ code, output }).toEqual({ code: 1, output: expect.stringContaining("run 'sherd cluster replace b'") });
  });

  test("writes the permit without root's rights, and restarts a node that had none", async () => {
    const { host, folder, permit } = await prepare();
    await host.install(folder("b"), ["--new-cluster"]);
    rmSync(permit);
    symlinkSync(host.path("etc/other"), `${permit}.new`);
    expect(await host.install(folder("b"), ["--new-cluster"])).toMatchObject({ code: 0, started: ["sherd"] });
    expect([existsSync(permit), existsSync(host.path("etc/other"))]).toEqual([true, false]);
    expect(await host.install(folder("b"), ["--new-cluster"])).toMatchObject({ code: 0, started: [] });
  });

  test("fails if the service exits", async () => {
    const { host, folder } = await prepare();
    const { code, output } = await host.install(folder("b"), ["--new-cluster"], { FAKE_EXIT: "yes" });
    expect({ code, output }).toEqual({ code: 1, output: "sherd is not running. See: journalctl --unit sherd\n" });
  });

  interface Refusal {
    readonly says: string;
    readonly before?: (prepared: Prepared) => unknown;
    readonly folder?: string;
    readonly args?: readonly string[];
    readonly variables?: Readonly<Record<string, string>>;
  }
  const installB = ({ host, folder }: Prepared) => host.install(folder("b"), ["--new-cluster"]);
  const REFUSALS: readonly Refusal[] = [
    { says: "this needs root", variables: { FAKE_UID: "1000" } },
    { says: "the user sherd cannot run", variables: { FAKE_DENIED: "yes" } },
    { says: "unknown argument --new", args: ["--new"] },
    { says: "unknown argument --new-cluster", folder: "app", args: ["--new-cluster"] },
    { says: "systemd does not run", before: ({ host }) => rmSync(host.path("run/systemd"), { recursive: true }) },
    { says: "node.key is missing", before: ({ folder }) => rmSync(folder("b", "node.key")) },
    {
      says: "must be s3://BUCKET/PATH, or an absolute directory",
      before: ({ folder }) => appendFileSync(folder("a", "backup.env"), "SHERD_ARCHIVE=backups\n"),
      folder: "a",
    },
    { says: "runs the node b", before: installB, folder: "c" },
    {
      says: "is older than what this host has",
      before: async (prepared) => {
        const { context, folder } = prepared;
        cpSync(folder("app"), folder("old"), { recursive: true });
        addStamp((await renewSetup(context)).setup, context.nowMs);
        await renewSetup(context);
        await installB(prepared);
      },
      folder: "old",
    },
    { says: "was installed with systemd", before: installB, args: ["--compose"] },
    {
      says: "belongs to another cluster",
      before: async ({ top, host, create }) => create("other").then(() => host.install(join(top, "other/app"))),
    },
    {
      says: "cluster.json belongs to another installation",
      before: ({ host }) => {
        mkdirSync(host.path("etc/sherd"));
        writeFileSync(host.path("etc/sherd/cluster.json"), "{}");
      },
    },
    {
      says: "shows that the cluster has run",
      before: ({ host }) => mkdirSync(host.path("var/lib/sherd/changed-0"), { recursive: true }),
      args: ["--new-cluster"],
    },
    {
      says: "d joins a running cluster",
      before: ({ context }) => addHost(context, { name: "d", host: "127.0.0.4" }),
      folder: "d",
      args: ["--new-cluster"],
    },
  ];

  test.for(REFUSALS)("changes nothing and says $says", async ({ says, before, folder = "b", args, variables }) => {
    const prepared = await prepare();
    const { host } = prepared;
    await before?.(prepared);
    const files = (): string[] =>
      readdirSync(host.root, { recursive: true, encoding: "utf8" })
        .filter((path) => /^(etc|var|srv)/.test(path))
        .map((path) => `${path} ${statSync(host.path(path)).mtimeMs}`);
    const earlier = files();
    const result = await host.install(prepared.folder(folder), args, variables);
    expect(result).toEqual({ code: 1, started: [], output: expect.stringContaining(says) });
    expect(files()).toEqual(earlier);
  });
});
