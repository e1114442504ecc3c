/**
 * The page "Production on three hosts" and the guide's other examples work as written, on hosts with systemd and sshd (needs root,
 * systemd-nspawn, sshd, sudo, D-Bus, iproute2, curl, openssl, Redis and SeaweedFS).
 *
 * The tests share one cluster, and run in order.
 */
import { readFileSync } from "node:fs";
import { afterAll, beforeAll, beforeEach, expect, test } from "vitest";
import { blocksOf } from "../harness/production/blocks.ts";
import { EXEMPT, guideSections, runExamples, SPECIAL } from "../harness/production/examples.ts";
import { ADDRESSES, type Host } from "../harness/production/hosts.ts";
import { labNeeds, ProductionLab } from "../harness/production/lab.ts";
import { commandsOf, expectLines, Operator } from "../harness/production/operator.ts";

const PAGE = "guide/production.md";
const NODES = ["a", "b", "c"] as const;
const SECTIONS = guideSections();
const needs = labNeeds();

let lab: ProductionLab;
let operator: Operator;
let hasPageFailed = false;
/** The output of each of the page's sections. */
const outputs = new Map<string, string>();

beforeAll(async () => {
  if (needs !== undefined && process.env["SHERD_REQUIRE_NAMESPACES"] === "1") throw new Error(needs);
  if (needs !== undefined) return;
  lab = await ProductionLab.start();
  operator = new Operator(lab);
});

afterAll(async () => {
  await operator?.close();
  await lab?.stop();
});

beforeEach(({ skip }) => {
  skip(needs !== undefined, `not run: ${needs}`);
  if (hasPageFailed) throw new Error("The page has not built its cluster.");
});

const property = async (host: Host, unit: string, name: string): Promise<string> =>
  (await lab.output(host, `systemctl show --value --property ${name} ${unit}`)).trim();

test("the page's commands succeed, and print what it shows", { timeout: 1_800_000 }, async ({ onTestFailed }) => {
  onTestFailed(() => void (hasPageFailed = true));
  for (const block of blocksOf(PAGE)) {
    const earlier = outputs.get(block.heading) ?? "";
    if (block.language === "sh") outputs.set(block.heading, earlier + (await operator.type(block.text)));
    else expectLines(earlier, block);
  }
  console.log([...outputs.values()].slice(3).join("\n"));
});

test("each node was killed under the application, and the cluster has each acknowledged job once", async () => {
  for (const host of NODES) {
    expect(await lab.output(host, "sudo journalctl --unit sherd")).toContain("code=killed, status=9/KILL");
    expect(await property(host, "sherd", "NRestarts")).toBe("1");
  }
  const output = `${outputs.get("5. Kill the nodes")}`;
  const jobs = Number(/(?:^Every node is ready\.$.*){3}^(\d+) jobs: /ms.exec(output)?.[1]);
  expect(jobs, output).toBeGreaterThan(1000);
  const done = (await operator.redis("lrange drill:done 0 -1")).split("\n").map(Number);
  expect(done.sort((one, other) => one - other)).toEqual(Array.from({ length: jobs }, (_, job) => job));
  // So the scratch cluster was compared with these jobs, and not with an empty cluster.
  expect(outputs.get("6. Test a restore")).toMatch(/^restored 1 key .*^compared 1 key /ms);
});

test("the status reports nothing missing, and the services start at boot", async () => {
  await operator.healthy(NODES);
  for (const host of NODES) expect(await property(host, "sherd", "UnitFileState")).toBe("enabled");
  expect(await property("a", "sherd-archive", "UnitFileState")).toBe("enabled");
  expect(await property("app", "sherd-proxy", "UnitFileState")).toBe("enabled");
});

test("the console opens with the page's CA, and no port serves data without a password", async () => {
  const text = readFileSync(new URL(`../../docs/${PAGE}`, import.meta.url), "utf8");
  const [, ca, url, user, password] = /import `(.+?)` .*?<(https.+?)>.*?as `(.+?)`.*?in `(.+?)`/s.exec(text) ?? [];
  const curl = `curl --silent --show-error --cacert ${ca}`;
  const code = `${curl} --output /dev/null --write-out '%{http_code}' ${url}status`;
  expect(await operator.type(`${curl} --fail ${url}`)).toMatch(/<title>sherd/);
  expect(await operator.type(code)).toBe("401");
  expect(await operator.type(`${code} --user "${user}:$(cat ${password})"`)).toBe("200");
  const direct = `sudo "$(command -v redis-cli)" -h ${ADDRESSES.a} --tls --cacert app/ca.pem --cert /etc/sherd/proxy.pem --key /etc/sherd/proxy.key`;
  for (const cli of ["redis-cli", direct]) expect(await lab.output("app", `${cli} dbsize`)).toMatch(/^NOAUTH/);
});

test("only their owners can read the secrets, no command line or journal has one, and no host has the CA's key", async () => {
  const keyLines = (files: string): string => `sed --separate --quiet 2p ${files}`;
  await operator.type(`umask 077; ${keyLines("setup/operator/ca.key")} > ca-key; umask 022`);
  const all = `cat setup/operator/passwords/*; echo "$AWS_SECRET_ACCESS_KEY"; ${keyLines("setup/*/*.key")}`;
  const secrets = (await operator.type(`(umask 077; (${all}) | tee secrets)`)).trimEnd().split("\n");
  expect(secrets.length).toBeGreaterThan(10);
  // The operator's programs are running while the command lines are read.
  await operator.type("redis-cli blpop release 0 > /dev/null &");
  await operator.until("redis-cli", async () => expect(await operator.redis("client list")).toContain("cmd=blpop"));

  for (const host of [...NODES, "app", "operator"] as const) {
    // The lab itself has put the operator's variables for S3 into /etc/environment.
    const places = host === "operator" ? "setup" : "/etc /home /root /var /tmp /usr/local/lib";
    const search = `sudo grep --recursive --files-with-matches --fixed-strings --file - ${places}`;
    const modesOf = (patterns: string): Promise<string> =>
      operator.type(
        `ssh ${ADDRESSES[host]} '${search} | sudo xargs --no-run-if-empty stat --format "%a %n"' < ${patterns}`,
      );
    for (const file of (await modesOf("secrets")).trimEnd().split("\n")) expect(file, host).toMatch(/^[467]00 /);
    expect(await modesOf("ca-key")).toBe(host === "operator" ? "600 setup/operator/ca.key\n" : "");
    const visible = await lab.output(host, "ps -e -ww -o args; sudo journalctl --output cat");
    expect(visible).toContain(host === "operator" ? "blpop" : "sherd");
    expect(secrets.filter((secret) => visible.includes(secret))).toEqual([]);
  }
  await operator.type("redis-cli lpush release 1; wait $!");
});

test("a further host joins, and a further client gets its own user and proxy", async () => {
  await operator.installPackage("d");
  await operator.installPackage("billing");
  for (const block of commandsOf("run/init.md", "Adding a host or a client")) await operator.type(block);
  await operator.installFolder("d", "d");
  await operator.installFolder("billing", "billing");
  await operator.healthy([...NODES, "d"]);
  expect(await operator.asClient("billing", "acl whoami")).toBe("billing");
  expect(await operator.asClient("billing", "exists drill:done")).toBe("0");
});

test("renewed certificates take effect without a restart", async () => {
  const hosts = [...NODES, "d", "app", "billing"] as const;
  const unitOf = (host: Host): string => (host === "app" || host === "billing" ? "sherd-proxy" : "sherd");
  const pids = (): Promise<string[]> => Promise.all(hosts.map((host) => property(host, unitOf(host), "MainPID")));
  const expiries = async (): Promise<number[]> =>
    (await operator.status()).nodes.flatMap(({ certificates }) => certificates.map(({ expiry }) => expiry.notAfterMs));
  const installAll = async (): Promise<void> => {
    for (const host of hosts) await operator.installFolder(host, host);
  };
  // The further host has changed the folders' lists of nodes, which does restart services.
  await installAll();
  await operator.healthy([...NODES, "d"]);
  const [before, lastExpiry] = [await pids(), Math.max(...(await expiries()))];
  const page = readFileSync(new URL("../../docs/run/init.md", import.meta.url), "utf8");
  await operator.type(`${/sherd init setup --renew/.exec(page)?.[0]}`);
  await installAll();
  await operator.until("the new certificates", async () =>
    expect(Math.min(...(await expiries()))).toBeGreaterThan(lastExpiry),
  );
  expect(await pids()).toEqual(before);
  expect(await operator.asClient("app", "set renewed 1")).toBe("OK");
  await operator.archived();
});

test("the tables of examples name only sections that exist", () => {
  const names = new Set(SECTIONS.flatMap(({ page, name }) => [page, name]));
  expect(Object.keys({ ...EXEMPT, ...SPECIAL }).filter((name) => !names.has(name))).toEqual([]);
});

for (const section of SECTIONS.filter(({ page, name }) => !(page in EXEMPT || name in EXEMPT))) {
  test(`the examples of ${section.name}`, () => runExamples(operator, section));
}

test("three wiped hosts form no new cluster, even if they are installed again", async () => {
  await operator.healthy([...NODES, "d"]);
  await operator.type("seq 1000 | sed 's/.*/set survivor:& &/' | redis-cli > /dev/null");
  await operator.archived();
  for (const host of [...NODES, "d"] as const) await lab.output(host, "sudo systemctl stop 'sherd*'");
  const since = `@${Math.ceil(Date.now() / 1000)}`;
  for (const host of NODES) {
    await lab.output(host, "sudo rm -r /var/lib/sherd /etc/sherd");
    await expect(operator.installFolder(host, host)).rejects.toThrow("the cluster has not admitted it");
  }
  for (const host of NODES) {
    const journal = (): Promise<string> => lab.output(host, `sudo journalctl --unit sherd --since ${since}`);
    await operator.until(`${host} to say why it waits`, async () =>
      expect(await journal()).toContain("If all its data is lost"),
    );
    expect(await lab.output(host, "sudo find /var/lib/sherd")).not.toContain("bootstrapped");
  }
  await expect(operator.type("sherd get survivor:1")).rejects.toThrow(/SHERD_\w+/);
});

test("the steps after the loss of all nodes bring the data back, and keep an old node out", async () => {
  const [list = "", plan = "", restore = ""] = commandsOf("guide/backup.md", "After the loss of all nodes");
  for (const host of [...NODES, "app"] as const) {
    await lab.output(host, "sudo systemctl stop 'sherd*' && sudo rm -rf /etc/sherd /var/lib/sherd");
  }
  expect((await operator.type(list)).match(/^\d+(?= +\d{4}-)/gm)).toEqual(["1"]);
  for (const block of [plan, ...commandsOf(PAGE, "3. Start the nodes and the proxy"), restore])
    await operator.type(block);
  await lab.output("d", "sudo systemctl start sherd");
  const journal = (): Promise<string> => lab.output("d", "sudo journalctl --unit sherd --lines 20");
  await operator.until("the old node", async () => expect(await journal()).toContain("SHERD_PEER_OTHER_CLUSTER"));
  await operator.archived();
  await operator.healthy(NODES);
  const keys = Array.from({ length: 1000 }, (_, at) => at + 1);
  expect(await operator.asClient("app", `mget ${keys.map((key) => `survivor:${key}`).join(" ")}`)).toBe(
    keys.join("\n"),
  );
  expect(await operator.redis("acl users")).toContain("billing");
});

test("the reference's steps for another CA build a cluster too", async () => {
  const [certificates = ""] = commandsOf("run/manual-setup.md", "Certificates");
  const [plan = "", install = ""] = commandsOf("run/manual-setup.md", "Starting the nodes");
  await lab.output("d", "sudo systemctl stop sherd");
  for (const host of NODES) {
    await lab.output(
      host,
      "sudo systemctl stop 'sherd*' && sudo rm -r /etc/sherd /var/lib/sherd /etc/systemd/system/sherd*",
    );
    await lab.output(host, "sudo userdel sherd && sudo systemctl daemon-reload");
  }
  await operator.type(`mkdir manual && cd manual\n${certificates}${plan}`);
  for (const host of NODES) {
    await operator.type(`${/^issue node .*/m.exec(certificates)?.[0]}`.replace(ADDRESSES.a, ADDRESSES[host]));
    await operator.type(`sed 's/^name: a/name: ${host}/' "$(npm root --global)/sherd/deploy/sherd.yaml" > sherd.yaml`);
    await operator.type(`scp sherd.yaml cluster.json ca.pem node.pem node.key ${ADDRESSES[host]}:`);
    await lab.output(host, `set -e\n${install}`);
  }
  const options = `--url ${ADDRESSES.a} --ca manual/ca.pem --cert manual/app.pem --key manual/app.key`;
  await lab.output("operator", `sherd wait --ready ${options} && sherd put key value ${options}`);
});
