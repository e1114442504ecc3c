// node node-redis.mjs HOST:PORT... writes numbered keys with node-redis, and prints the name of each acknowledged one.
import { setTimeout } from "node:timers/promises";
import { createSentinel } from "redis";

const sentinelRootNodes = process.argv.slice(2).map((address) => {
  const [host, port] = address.split(":");
  return { host, port: Number(port) };
});
const redis = createSentinel({
  name: "mymaster",
  sentinelRootNodes,
  scanInterval: 4000,
  nodeClientOptions: { password: process.env.PASSWORD, socket: { connectTimeout: 1000 } },
  sentinelClientOptions: { pingInterval: 1000, socket: { connectTimeout: 1000, socketTimeout: 3000 } },
});
redis.on("error", (error) => console.error(String(error)));
await redis.connect();

for (let number = 1; ; number += 1) {
  await redis.set(`written:${number}`, "1").then(
    () => console.log(`written:${number}`),
    (error) => console.error(error.message),
  );
  await setTimeout(20);
}
