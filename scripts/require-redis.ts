// Runs once before all tests. The comparisons with Redis and Valkey are skipped where those are not installed;
// with SHERD_REQUIRE_REDIS=1, which CI sets, the run fails instead.
export async function setup(): Promise<void> {
  if (process.env["SHERD_REQUIRE_REDIS"] !== "1") return;
  await import("./sources/register.mjs");
  const { REDIS_8, redis8Version, redisVersion, valkeyVersion } = await import(
    "../packages/server/src/core/execution/commands/testing/redis.ts"
  );
  const { installed } = await import("../packages/server/src/front/testing/installed.ts");
  const missing = [
    ...(redisVersion() === undefined ? ["redis-server 7"] : []),
    ...(valkeyVersion() === undefined ? ["valkey-server 9"] : []),
    ...["redis-cli", "redis-benchmark"].filter((program) => !installed(program)),
    ...(redis8Version() === undefined ? [REDIS_8] : []),
  ];
  if (missing.length === 0) return;
  throw new Error(
    `SHERD_REQUIRE_REDIS=1 forbids skipping the comparisons with Redis, and the PATH lacks ${missing.join(", ")}. CONTRIBUTING.md says how to install them.`,
  );
}
