/**
 * Celery, RQ, Sidekiq, BullMQ, go-redis and Lettuce lose and double no job behind `sherd proxy` while nodes fail, and
 * redis-rb, Sidekiq and Jedis lose no write in short hangs (needs root, iproute2, nftables, PyPI, npm, Go, Maven,
 * `ruby-sidekiq`, and Bundler with Ruby 3.2 or newer).
 *
 * Each library has its default settings. The leader and the node that the proxy uses are killed, hang and are cut off,
 * and all nodes are restarted in turn. `npm run long -- queues -t "short hangs"` runs only the short hangs.
 */
import { join } from "node:path";
import { expect, type TestContext, test } from "vitest";
import { rubyWith } from "../harness/bundler.ts";
import { run } from "../harness/external-programs.ts";
import { compatPath, goProgram, pythonWithRedis } from "../harness/guide-clients.ts";
import { classPathOf } from "../harness/maven.ts";
import type { Command } from "../harness/network/queue-program.ts";
import { runScenario } from "../harness/network/run.ts";
import { installedCopyOf } from "../harness/npm.ts";

/** The aims are 1 s after a kill and 2 s after a hang. This bound also holds on a busy host. */
const PAUSE_SECONDS_MAX = 5;

async function install({ skip }: TestContext): Promise<Record<string, Command>> {
  if ((await run("sidekiq", ["--version"])).code !== 0) skip("not run: it needs Debian's ruby-sidekiq");
  const python = await pythonWithRedis(skip, "libraries/queues.txt");
  const folder = await installedCopyOf(compatPath("queues"), skip);
  const classPath = await classPathOf(compatPath("libraries/java/pom.xml"), skip);
  return {
    Celery: [python, join(folder, "with_celery.py")],
    RQ: [python, join(folder, "with_rq.py")],
    Sidekiq: ["sidekiq", "-r", join(folder, "with_sidekiq.rb")],
    BullMQ: [process.execPath, join(folder, "with-bullmq.mjs")],
    "go-redis": [await goProgram(skip, "./queue")],
    // The optimizing compiler would only take CPU time from the nodes.
    Lettuce: ["java", "-XX:TieredStopAtLevel=1", "-cp", classPath, join(folder, "WithLettuce.java")],
  };
}

test("through the proxy, every job runs once, every count is exact, and no application sees an error", async (context) => {
  const pauses = await runScenario(context, "queuesThroughProxy", { PROGRAMS: JSON.stringify(await install(context)) });
  expect(pauses).not.toEqual([]);
  expect(pauses.filter(({ seconds }) => seconds > PAUSE_SECONDS_MAX)).toEqual([]);
});

test("without the proxy, the same programs lose or double jobs", async (context) => {
  // The Python workers are left out, because they may not work again for a long time after their node was killed.
  const { Celery: _, RQ: __, ...programs } = await install(context);
  await runScenario(context, "queuesWithoutProxy", { PROGRAMS: JSON.stringify(programs) });
});

test("short hangs undo no acknowledged write of clients that time out", async (context) => {
  const folder = compatPath("queues");
  const ruby = await rubyWith(join(folder, "Gemfile"), context.skip);
  const classPath = await classPathOf(compatPath("libraries/java/pom.xml"), context.skip);
  const programs: Record<string, Command> = {
    "redis-rb": [...ruby, join(folder, "with_redis_rb.rb")],
    // The `sidekiq` on the PATH is an older one.
    Sidekiq: [...ruby, "-e", "load Gem.bin_path('sidekiq', 'sidekiq')", "--", "-r", join(folder, "with_sidekiq.rb")],
    Jedis: ["java", "-XX:TieredStopAtLevel=1", "-cp", classPath, join(folder, "WithJedis.java")],
  };
  const pauses = await runScenario(context, "queuesWithShortHangs", { PROGRAMS: JSON.stringify(programs) });
  expect(pauses).not.toEqual([]);
  expect(pauses.filter(({ seconds }) => seconds > PAUSE_SECONDS_MAX)).toEqual([]);
});
