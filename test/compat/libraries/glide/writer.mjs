// writer.mjs HOST:PORT... writes numbered keys, and prints the name of each acknowledged one.
import { rejects } from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import glide from "@valkey/valkey-glide";

const addresses = process.argv
  .slice(2)
  .map((address) => address.split(":"))
  .map(([host, port]) => ({ host, port: Number(port) }));
const options = { addresses, requestTimeout: 1_000, advancedConfiguration: { connectionTimeout: 1_000 } };
// The standalone client fails, because by default every node calls itself a primary.
await rejects(glide.GlideClient.createClient(options), /primary/i);
const client = await glide.GlideClusterClient.createClient({ ...options, periodicChecks: { duration_in_sec: 1 } });
for (let number = 1; ; number += 1) {
  await client.set(`written:${number}`, "1").then(
    () => console.log(`written:${number}`),
    (error) => console.error(error.message),
  );
  await sleep(20);
}
