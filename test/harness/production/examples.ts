/**
 * The examples of the guide, on the cluster of its page on production. A section's blocks are typed as they are, unless one
 * of the tables below names it. So a new example is tested without a change here.
 */
import { readdirSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { rolldown } from "rolldown";
import { expect } from "vitest";
import { parse } from "yaml";
import { type Block, blocksOf } from "./blocks.ts";
import { ADDRESSES } from "./hosts.ts";
import type { Operator } from "./operator.ts";

type Example = (operator: Operator, blocks: readonly string[]) => Promise<unknown>;

const LANGUAGES = new Set(["sh", "js", "yaml"]);
const ROOT = fileURLToPath(new URL("../../..", import.meta.url));

/** The pages and sections that do not run among the examples, with the reasons. */
export const EXEMPT: Readonly<Record<string, string>> = {
  "production.md": "It builds the cluster, in a test of its own.",
  "backup.md: After the loss of all nodes": "It replaces the cluster, in a test of its own.",
  "install.md": "It needs the repository and a registry. The suites `install` and `git` test the package.",
  "leaked-secret.md": "It replaces all secrets. test/long/leaked-secret-guide.test.ts runs it.",
  "lost-host.md": "It changes the hosts. test/long/lost-host-guide.test.ts runs it.",
  "lost-setup.md": "It replaces the setup. test/long/lost-host-guide.test.ts runs it.",
  "quick-start.md": "It starts its own cluster. The suite `readme` runs it.",
  "sizing.md: Using all cores": "It plans another cluster, with four nodes on each host.",
  "standby.md": "It needs a second site. The suite `standby-guide` runs it.",
  "undo.md": "It needs an accident and an application. test/e2e/undo-guide.slow.test.ts runs it.",
};

async function typeAll(operator: Operator, blocks: readonly string[]): Promise<string> {
  let output = "";
  for (const block of blocks) output += await operator.type(block);
  // redis-cli exits with 0 after an error reply.
  expect(output).not.toMatch(/^(ERR|NOPERM|NOAUTH|WRONGPASS|AUTH failed)\b/m);
  return output;
}

/** Runs each line of a block of alternatives on an empty cluster, which must then have the key. */
async function typeAlternatives(operator: Operator, block: string | undefined, key: string): Promise<void> {
  for (const line of `${block}`.trimEnd().split("\n")) {
    expect(await operator.redis("flushall")).toBe("OK");
    await operator.type(line);
    expect(await operator.redis(`exists ${key}`), line).toBe("1");
  }
}

/** Runs JavaScript on the application's host, with its libraries, its password and its CA. Returns the output. */
async function runProgram({ lab }: Operator, code: string): Promise<string> {
  const program = `import { readFileSync } from "node:fs";
    const ca = readFileSync("app/ca.pem");
    const { password } = new URL(process.env.REDIS_URL);
    ${code}
    process.exit();`;
  const input = `${ROOT}example.mjs`;
  const source = {
    name: "example",
    resolveId: (id: string) => (id === input ? id : undefined),
    load: (id: string) => (id === input ? program : undefined),
  };
  const bundle = await rolldown({ input, platform: "node", plugins: [source] });
  const { output } = await bundle.generate({ format: "esm" });
  await bundle.close();
  return lab.output("app", `node --env-file=app/app.env ${lab.share("example.mjs", output[0].code)}`);
}

/** Starts the Redis that the guide migrates from. The program of Debian's `redis-tools` is a server if it has that name. */
const REDIS = `sudo install --directory --owner admin /var/lib/redis
  echo '${ADDRESSES.operator} redis' | sudo tee --append /etc/hosts
  (exec -a redis-server redis-check-rdb --bind ${ADDRESSES.operator} --protected-mode no --dir /var/lib/redis --appendonly yes --daemonize yes)`;

/** The sections whose examples need a preparation, or have an effect to check. */
export const SPECIAL: Readonly<Record<string, Example>> = {
  async "backup.md: Nightly backups"(operator, blocks) {
    await typeAll(operator, blocks);
    const night = "systemctl is-active sherd-backup.timer && sudo systemctl start sherd-backup";
    expect(await operator.lab.output("a", `${night} && sudo ls /var/lib/sherd-backups`)).toMatch(/\.jsonl\.gz$/m);
  },
  async "backup.md: Restore"(operator, [block]) {
    // The archive must not get the flushes in between, or its newest state would be empty.
    await operator.archived();
    for (const host of ["a", "b"] as const) await operator.lab.output(host, "sudo systemctl stop sherd-archive");
    await typeAlternatives(operator, block, "drill:done");
    for (const host of ["a", "b"] as const) await operator.lab.output(host, "sudo systemctl start sherd-archive");
  },
  async "connecting.md: Sentinel"(operator, [block]) {
    expect(await runProgram(operator, `${block}\nconsole.log(await redis.set("sentinel", 1));`)).toBe("OK\n");
  },
  async "migration.md: Bring the users over"(operator, blocks) {
    await operator.type(REDIS);
    await operator.until("Redis", () => operator.redis("-h redis set migrated 1"));
    await operator.redis("-h redis acl setuser legacy on '>old' '~*' +get");
    await typeAll(operator, blocks);
    expect(await operator.redis("acl list")).toMatch(/^user legacy on /m);
    expect(await operator.redis("acl list")).toMatch(/^user default off /m);
  },
  async "migration.md: Steps"(operator, [follow, ...finish]) {
    await operator.redis("flushall");
    // With job control, the copier gets a process group, which the signal reaches as Ctrl-C would.
    await operator.type(`set -m; (${follow}) > copier.log 2>&1 & set +m`);
    await operator.type("redis-cli -h redis set followed 1");
    await operator.until("the copy", async () => expect(await operator.redis("exists migrated followed")).toBe("2"));
    await operator.type("kill -INT -$!; wait $! || true");
    expect(await typeAll(operator, finish)).toContain("Both sides are equal.");
  },
  async "migration.md: Copy once"(operator, blocks) {
    await operator.redis("flushall");
    await typeAll(operator, blocks);
    expect(await operator.redis("exists migrated")).toBe("1");
  },
  async "migration.md: Import the files of Redis"(operator, [block]) {
    await operator.type("redis-cli -h redis --rdb dump.rdb");
    await typeAlternatives(operator, block, "migrated");
  },
  async "monitoring.md: Metrics and alerts"(operator, [user = "", settings = ""]) {
    await typeAll(operator, [user]);
    const [job] = (parse(settings) as { scrape_configs: [ScrapeJob] }).scrape_configs;
    const options = `--cacert setup/operator/${job.tls_config.ca_file} --user ${job.basic_auth.username}:${job.basic_auth.password}`;
    for (const target of job.static_configs[0].targets) {
      const scrape = `curl --silent --show-error --fail ${options} ${job.scheme}://${target}/metrics`;
      await operator.until(target, async () => expect(await operator.type(scrape)).toMatch(/^sherd_info\{/m));
    }
  },
  async "monitoring.md: The event log"(operator, [follow]) {
    await operator.type(`${follow?.trimEnd()} > events.log &`);
    await operator.redis("acl setuser followed");
    await operator.until("the event", () => operator.type("grep --quiet followed events.log"));
    await operator.type("kill $!; wait $! && test -s events.cursor");
  },
  async "nodes.md: The number of replicas"(operator, blocks) {
    await operator.type(`sherd init setup --add-host e=${ADDRESSES.billing}`);
    await operator.installFolder("e", "billing");
    await operator.healthy(["a", "b", "c", "d", "e"]);
    await typeAll(operator, blocks);
    expect(new Set((await operator.status()).nodes.map(({ replicas }) => replicas))).toEqual(new Set([3]));
    await operator.type("sherd cluster replicas 3 --wait --yes && sherd cluster remove e && sherd wait --ready");
  },
  async "security.md: Connecting with TLS"(operator, [block]) {
    const imports = 'import { Cluster } from "ioredis"; import { connect } from "@sherd/client";';
    const use = 'await cluster.set("tls", "both"); console.log(await client.get("tls"));';
    expect(await runProgram(operator, `${imports}\n${block}\n${use}`)).toBe("both\n");
  },
  async "upgrade.md: Upgrading a cluster"(operator, blocks) {
    await operator.type("cp sherd-[0-9]*.tgz sherd-NEW.tgz");
    await typeAll(operator, blocks);
  },
};

interface ScrapeJob {
  readonly scheme: string;
  readonly tls_config: { readonly ca_file: string };
  readonly basic_auth: { readonly username: string; readonly password: string };
  readonly static_configs: readonly [{ readonly targets: readonly string[] }];
}

export interface Section {
  readonly page: string;
  /** The page and the heading, as in the tables. */
  readonly name: string;
  readonly blocks: string[];
}

/** Returns all sections of the guide that have examples. A block of output counts only if `SPECIAL` names its section. */
export function guideSections(): Section[] {
  const sections = new Map<string, Section>();
  const add = (page: string, { heading, language, text }: Block): void => {
    const name = `${page}: ${heading}`;
    if (!LANGUAGES.has(language) && !(name in SPECIAL)) return;
    sections.set(name, { page, name, blocks: [...(sections.get(name)?.blocks ?? []), text] });
  };
  for (const page of readdirSync(`${ROOT}docs/guide`).sort()) {
    for (const block of blocksOf(`guide/${page}`)) add(page, block);
  }
  return [...sections.values()];
}

export async function runExamples(operator: Operator, { name, blocks }: Section): Promise<void> {
  await (SPECIAL[name] ?? typeAll)(operator, blocks);
}
