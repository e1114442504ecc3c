/** Scripts that scan a million keys, as those of WordPress and Rspamd do, on one shard and on the coordinator. */
import { expect, test } from "vitest";
import { TestCluster } from "../harness/cluster.ts";
import { ask, dial } from "../harness/users.ts";

const KEYS = 1_000_000;
const KEYS_PER_WRITE = 10_000;

/** Deletes all matches in one call, like the group flush of WordPress' Redis Object Cache. */
const FLUSH_GROUP = `local cursor, deleted = 0, 0
  repeat
    local page = redis.call('scan', cursor, 'match', ARGV[1])
    for _, key in ipairs(page[2]) do redis.call('del', key) deleted = deleted + 1 end
    cursor = tonumber(page[1])
  until cursor == 0
  return deleted`;
/** Handles one page and stores its cursor, like the expiry of Rspamd's Bayes tokens. */
const EXPIRE_PAGE = `local page = redis.call('scan', redis.call('get', 'cursor') or 0, 'match', KEYS[1], 'count', 1000)
  for _, key in ipairs(page[2]) do
    if redis.call('type', key).ok == 'string' and redis.call('ttl', key) == -1 then redis.call('expire', key, 86400) end
  end
  redis.call('set', 'cursor', page[1])
  return #page[2]`;

test.for([1, 3])("scripts scan a million keys in %i shards", { timeout: 600_000 }, async (shards) => {
  const cluster = await TestCluster.start({ nodes: 1, replicas: 1, shards });
  const client = await dial(cluster, "node-1");
  expect(await ask(client, "CONFIG", "SET", "atomic-multi-key-commands", "no")).toBe('"OK"');
  for (let first = 0; first < KEYS; first += KEYS_PER_WRITE) {
    const pairs = Array.from({ length: KEYS_PER_WRITE }, (_, at) => [`wp:group-${at % 10}:${first + at}`, "value"]);
    expect(await ask(client, "MSET", ...pairs.flat())).toBe('"OK"');
  }
  for (let page = 0; page < 20; page += 1) {
    const found = Number(await ask(client, "EVAL", EXPIRE_PAGE, "1", "wp:*"));
    expect(found).toBeGreaterThan(990);
    expect(found).toBeLessThan(1_200);
  }
  expect(await ask(client, "EVAL", FLUSH_GROUP, "0", "wp:group-3:*")).toBe(String(KEYS / 10));
  expect(await ask(client, "EVAL", FLUSH_GROUP, "0", "wp:group-3:*")).toBe("0");
  expect(await ask(client, "DBSIZE")).toBe(String(KEYS - KEYS / 10 + 1));
});
