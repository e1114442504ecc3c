/** Installs the clients of docs/use/clients.md that are not dependencies of this repository. */
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, onTestFinished } from "vitest";
import { newDirectory } from "./directory.ts";
import { goMissing, NO_MODULES, NO_PYPI, pythonMissing, run } from "./external-programs.ts";
import { classPathOf } from "./maven.ts";
import { installedCopyOf } from "./npm.ts";
import { spawnWriter, type WritingProgram, watchWriter } from "./writing-program.ts";

type Skip = (why: string) => void;
type Install = (skip: Skip) => Promise<WritingProgram>;

export const compatPath = (path: string): string => fileURLToPath(new URL(`../compat/${path}`, import.meta.url));

/** Returns the path of a Python that has redis-py, and any other packages of the list. */
export async function pythonWithRedis(skip: Skip, list = "python/requirements.txt"): Promise<string> {
  const why = await pythonMissing();
  if (why !== undefined) skip(`not run: there is no ${why}`);
  const venv = newDirectory();
  expect(await run("python3", ["-m", "venv", venv])).toMatchObject({ code: 0 });
  const requirements = compatPath(list);
  const installed = await run(join(venv, "bin", "pip"), ["install", "--quiet", "-r", requirements]);
  if (installed.code !== 0 && NO_PYPI.test(installed.output)) skip("not run: PyPI is unreachable here");
  expect(installed, installed.output).toMatchObject({ code: 0 });
  return join(venv, "bin", "python");
}

/** Builds a package of `test/compat/go`, and returns the program's path. */
export async function goProgram(skip: Skip, folder: string): Promise<string> {
  const why = await goMissing();
  if (why !== undefined) skip(`not run: there is no ${why}`);
  const program = join(newDirectory(), "client");
  const built = await run("go", ["build", "-o", program, folder], { cwd: compatPath("go") });
  if (built.code !== 0 && NO_MODULES.test(built.output)) skip("not run: go-redis cannot be fetched here");
  expect(built, built.output).toMatchObject({ code: 0 });
  return program;
}

function go(mode: string): Install {
  return async (skip) => ({ command: [await goProgram(skip, "./sentinel"), mode] });
}

function java(folder: string, source: string, ...args: readonly string[]): Install {
  return async (skip) => {
    const classPath = await classPathOf(compatPath(`${folder}/pom.xml`), skip);
    // The optimizing compiler would only take CPU time from the nodes.
    return {
      command: ["java", "-XX:TieredStopAtLevel=1", "-cp", classPath, compatPath(`sentinel/${source}`), ...args],
    };
  };
}

function onClusterPort(install: Install): Install {
  return async (skip) => ({ ...(await install(skip)), port: "clusterPort" });
}

function glide(script: string): Install {
  return async (skip) => ({
    command: [process.execPath, join(await installedCopyOf(compatPath("libraries/glide"), skip), script)],
  });
}

/** These look for the one master among their addresses, so they need `reportedRole: elected`. */
export const ONE_MASTER_PROGRAMS: Readonly<Record<string, Install>> = {
  "Redisson's replicated servers": java("libraries/redisson", "WithReplicatedRedisson.java"),
  "valkey-glide's standalone client": glide("standalone-writer.mjs"),
};

export const GUIDE_PROGRAMS: Readonly<Record<string, Install>> = {
  "go-redis": go("sentinel"),
  "go-redis as a cluster client": onClusterPort(go("cluster")),
  Jedis: java("libraries/java", "WithJedis.java", "sentinel"),
  "Jedis as a cluster client": onClusterPort(java("libraries/java", "WithJedis.java", "cluster")),
  "Lettuce 6": java("sentinel", "WithLettuce.java", "unset"),
  "Lettuce 6 with readFrom": java("sentinel", "WithLettuce.java", "upstream"),
  "Lettuce 7": java("libraries/java", "WithLettuce.java", "unset"),
  "Lettuce 7 with readFrom": java("libraries/java", "WithLettuce.java", "replicaPreferred"),
  "Spring Data Redis 3": java("sentinel", "WithSpring.java", "unset"),
  "Spring Data Redis 3 with readFrom": java("sentinel", "WithSpring.java", "replicaPreferred"),
  "Spring Data Redis 4": java("libraries/java", "WithSpring.java", "unset"),
  "Spring Data Redis 4 with readFrom": java("libraries/java", "WithSpring.java", "replicaPreferred"),
  Redisson: java("libraries/redisson", "WithRedisson.java"),
  Sidekiq: async (skip) => {
    if ((await run("sidekiq", ["--version"])).code !== 0) skip("not run: it needs Debian's ruby-sidekiq");
    return { command: ["sidekiq", "-r", compatPath("sentinel/jobs.rb"), "-c", "2"], inEnvironment: true };
  },
  Predis: async (skip) => {
    if ((await run("php", ["-r", "require 'Predis/Autoloader.php';"])).code !== 0)
      skip("not run: it needs Debian's php-cli and php-predis");
    return { command: ["php", compatPath("sentinel/client.php")] };
  },
  "valkey-glide as a cluster client": glide("writer.mjs"),
};

/** The suite `network` has programs of its own for these clients, which use TLS. */
export const SCRIPT_PROGRAMS: Readonly<Record<string, Install>> = {
  ioredis: async () => ({ command: [process.execPath, compatPath("sentinel/client.mjs")] }),
  "node-redis": async () => ({ command: [process.execPath, compatPath("sentinel/node-redis.mjs")] }),
  "redis-py": async (skip) => ({ command: [await pythonWithRedis(skip), compatPath("sentinel/client.py")] }),
};

/** All clients of Sentinel that the guide names, in groups that two cores can run at once. */
export const SENTINEL_CLIENTS: Readonly<Record<string, readonly string[]>> = {
  "Clients outside Java": [...Object.keys(SCRIPT_PROGRAMS), "go-redis", "Sidekiq", "Predis"],
  "Jedis, Redisson and Lettuce 7": ["Jedis", "Redisson", "Lettuce 7", "Lettuce 7 with readFrom"],
  "Lettuce 6 and Spring 3": [
    "Lettuce 6",
    "Lettuce 6 with readFrom",
    "Spring Data Redis 3",
    "Spring Data Redis 3 with readFrom",
  ],
  "Clients of Spring 4": ["Spring Data Redis 4", "Spring Data Redis 4 with readFrom"],
};

export async function installSentinelClients(
  names: readonly string[],
  skip: Skip,
): Promise<Record<string, WritingProgram>> {
  const programs: Record<string, WritingProgram> = {};
  for (const name of names) programs[name] = await ((SCRIPT_PROGRAMS[name] ?? GUIDE_PROGRAMS[name]) as Install)(skip);
  return programs;
}

/** Starts programs that end with the test, and waits until all of them write. */
export async function startClients(
  programs: Readonly<Record<string, WritingProgram>>,
  nodes: Parameters<typeof spawnWriter>[1],
  env: Readonly<Record<string, string>> = {},
): Promise<{ writeAgain(when: string): Promise<void>; stop(): void }> {
  const clients = Object.entries(programs).map(([name, program]) =>
    watchWriter(spawnWriter(program, nodes, env), name),
  );
  const stop = (): void => {
    for (const client of clients) client.stop();
  };
  onTestFinished(stop);
  const writeAgain = async (when: string): Promise<void> => {
    const startMs = performance.now();
    await Promise.all(
      clients.map(async (client) => {
        await client.writesAgain();
        console.log(`${client.name} ${when}: ${((performance.now() - startMs) / 1000).toFixed(1)} s`);
      }),
    );
  };
  await writeAgain("from its start");
  return { writeAgain, stop };
}
