// Run where sherd is installed: node installed.mjs PORT PORT PORT PORT PORT. A node in this program, used by the client
// and by the command, each of which finds its files in the installed package.
import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { argv } from "node:process";
import { pathToFileURL } from "node:url";
import { startNode } from "sherd";
import { RespConnection } from "sherd/client";

const [respPort, clusterPort, grpcPort, peerPort, httpPort] = argv.slice(2).map(Number);
const node = await startNode({ data: "data", shards: 1, respPort, clusterPort, grpcPort, peerPort, httpPort });
await node.ready;

const client = await RespConnection.open({ host: node.host, port: node.respPort });
console.log(await client.call(["SET", "greeting", "hello"]));
client.close();
const asked = ["get", "greeting", "--protocol", "grpc", "--port", `${grpcPort}`];
console.log(execFileSync("node_modules/.bin/sherd", asked, { encoding: "utf8" }));

for (const path of ["/", "/console/app.js", "/console/app.css", "/console/api/status"]) {
  const response = await fetch(`http://${node.host}:${httpPort}${path}`);
  const text = await response.text();
  if (!response.ok) throw new Error(`The console's ${path} is not served: ${text}`);
}

// The README's program, with this node's port in place of the default one.
writeFileSync("readme.mjs", readFileSync("readme.mjs", "utf8").replace(":7379", `:${clusterPort}`));
await import(pathToFileURL("readme.mjs").href);

await node.close();
