// Run where sherd is installed: node installed.mjs PORT PORT PORT PORT PORT. A node in this program, used by the client
// and by the command, each of which finds its files in the installed package.
import { execFile, execFileSync } from "node:child_process";
import { once } from "node:events";
import { createServer } from "node:http";
import { devNull } from "node:os";
import { argv, env } from "node:process";
import { promisify } from "node:util";
import { startNode } from "sherd";
import { connect, RespConnection } from "sherd/client";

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

// The client for S3 is loaded at its first use. This server has no objects, and accepts every upload.
const uploads = [];
const bucket = createServer((request, response) => {
  if (request.method === "PUT") uploads.push(request.url);
  else response.statusCode = 404;
  request
    .resume()
    .on("end", () => response.end(request.method === "GET" ? "<Error><Code>NoSuchKey</Code></Error>" : ""));
});
await once(bucket.listen(0, "127.0.0.1"), "listening");
const aws = {
  AWS_ENDPOINT_URL: `http://127.0.0.1:${bucket.address().port}`,
  AWS_ACCESS_KEY_ID: "test",
  AWS_SECRET_ACCESS_KEY: "test",
  AWS_CONFIG_FILE: devNull,
  AWS_SHARED_CREDENTIALS_FILE: devNull,
  AWS_REGION: "us-east-1",
  AWS_EC2_METADATA_DISABLED: "true",
};
const exporting = ["export", "s3://bucket/keys.jsonl", "--port", `${respPort}`];
await promisify(execFile)("node_modules/.bin/sherd", exporting, { env: { PATH: env.PATH, ...aws } });
bucket.close();
if (!uploads.some((url) => url.includes("keys.jsonl"))) throw new Error("The export was not uploaded.");

const counter = await connect({ addresses: [`${node.host}:${clusterPort}`] });
console.log("visits:", await counter.increment("visits"));
await counter.close();

await node.close();
