// node client.mjs HOST:PORT... writes numbered keys with ioredis, and prints the name of each acknowledged one.
import { setTimeout } from "node:timers/promises";
import { Redis } from "ioredis";

const sentinels = process.argv.slice(2).map((address) => {
  const [host, port] = address.split(":");
  return { host, port: Number(port) };
});
const redis = new Redis({
  sentinels,
  name: "mymaster",
  password: process.env.PASSWORD,
  socketTimeout: 4000,
  connectTimeout: 1000,
  sentinelCommandTimeout: 1000,
});
redis.on("error", (error) => console.error(error.message));

for (let number = 1; ; number += 1) {
  await redis.set(`written:${number}`, "1").then(
    () => console.log(`written:${number}`),
    (error) => console.error(error.message),
  );
  await setTimeout(20);
}
