/**
 * The settings for JavaScript in docs/use/frameworks.md, used as applications use them.
 *
 * Usage: frameworks.mjs PAGE HOST RESP_PORT CLUSTER_PORT
 */
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { argv, exit } from "node:process";
import { promisify } from "node:util";

const [page, host, respPort, clusterPort] = argv.slice(2);
const here = { "127.0.0.1": host, 6379: respPort, 7379: clusterPort };
const blocks = [...readFileSync(page, "utf8").matchAll(/^```js\n(.*?)^```$/gms)].map(([, block]) =>
  block.replaceAll(/127\.0\.0\.1|6379|7379/g, (place) => here[place]),
);
assert.equal(blocks.length, 1);

/** Runs the page's code block with the index `at`, and returns the variables with the given names. */
async function made(at, ...names) {
  const url = new URL(`block-${at}.mjs`, import.meta.url);
  writeFileSync(url, `${blocks[at]}\nexport { ${names.join(", ")} };\n`);
  return await import(url.href);
}

async function useSessions(store) {
  const [set, get, destroy, all, length, clear] = ["set", "get", "destroy", "all", "length", "clear"].map((name) =>
    promisify((...args) => void store[name](...args)),
  );
  for (const id of ["a", "b", "c", "d"]) await set(id, { cookie: {}, user: id });
  assert.equal((await get("a")).user, "a");
  await destroy("a");
  assert.deepEqual((await all()).map(({ user }) => user).sort(), ["b", "c", "d"]);
  assert.equal(await length(), 3);
  await clear();
  assert.equal(await length(), 0);
}

await useSessions((await made(0, "store")).store);

console.log("all ok");
exit(0);
