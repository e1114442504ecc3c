// standalone-writer.mjs HOST:PORT... writes numbered keys, and prints the name of each acknowledged one.
import { setTimeout as sleep } from "node:timers/promises";
import glide from "@valkey/valkey-glide";

const addresses = process.argv
  .slice(2)
  .map((address) => address.split(":"))
  .map(([host, port]) => ({ host, port: Number(port) }));
const connect = () => glide.GlideClient.createClient({ addresses, requestTimeout: 1_000 });
let client = await connect();
for (let number = 1; ; number += 1) {
  try {
    client ??= await connect();
    await client.set(`written:${number}`, "1");
    console.log(`written:${number}`);
  } catch (error) {
    console.error(error.message);
    // The client looks for the master only when it is created.
    client?.close();
    client = undefined;
  }
  await sleep(20);
}
