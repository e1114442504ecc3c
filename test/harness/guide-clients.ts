/** Installs the clients of docs/guide/connecting.md that are not dependencies of this repository. */
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect } from "vitest";
import { newDirectory } from "./directory.ts";
import { goMissing, NO_MODULES, NO_PYPI, pythonMissing, run } from "./external-programs.ts";
import { classPathOf } from "./maven.ts";
import { installedCopyOf } from "./npm.ts";
import type { WritingProgram } from "./writing-program.ts";

type Skip = (why: string) => void;
type Install = (skip: Skip) => Promise<WritingProgram>;

export const compatPath = (path: string): string => fileURLToPath(new URL(`../compat/${path}`, import.meta.url));

/** Returns the path of a Python that has redis-py. */
export async function pythonWithRedis(skip: Skip): Promise<string> {
  const why = await pythonMissing();
  if (why !== undefined) skip(`not run: there is no ${why}`);
  const venv = newDirectory();
  expect(await run("python3", ["-m", "venv", venv])).toMatchObject({ code: 0 });
  const requirements = compatPath("python/requirements.txt");
  const installed = await run(join(venv, "bin", "pip"), ["install", "--quiet", "-r", requirements]);
  if (installed.code !== 0 && NO_PYPI.test(installed.output)) skip("not run: PyPI is unreachable here");
  expect(installed, installed.output).toMatchObject({ code: 0 });
  return join(venv, "bin", "python");
}

function go(mode: string): Install {
  return async (skip) => {
    const why = await goMissing();
    if (why !== undefined) skip(`not run: there is no ${why}`);
    const program = join(newDirectory(), "client");
    const built = await run("go", ["build", "-o", program, "./sentinel"], { cwd: compatPath("go") });
    if (built.code !== 0 && NO_MODULES.test(built.output)) skip("not run: go-redis cannot be fetched here");
    expect(built, built.output).toMatchObject({ code: 0 });
    return { command: [program, mode] };
  };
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
  "valkey-glide as a cluster client": glide("writer.mjs"),
};
