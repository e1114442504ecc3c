// Starts embedded nodes on ports that the system picks: node free-ports.mjs DIRECTORY.
import { createServer, Server } from "node:net";
import { join } from "node:path";
import { argv } from "node:process";
import { startNode } from "sherd";
import { RespConnection } from "sherd/client";

const start = (name) => startNode({ data: join(argv[2], name), shards: 1, respPort: 0 });

async function writeAndClose(node) {
  await node.ready;
  const client = await RespConnection.open({ host: node.host, port: node.respPort });
  const reply = await client.call(["SET", "a", "1"]);
  client.close();
  await node.close();
  return reply;
}

const nodes = await Promise.all([start("one"), start("two")]);
const ports = nodes.flatMap((node) => [node.respPort, node.clusterPort, node.grpcPort, node.httpPort]);
console.log("different ports:", String(new Set(ports).size));
for (const node of nodes) console.log(await writeAndClose(node));

const data = join(argv[2], "one");
const named = await startNode({ data, cluster: join(data, "cluster.json"), name: "node-1", respPort: 0 });
console.log("in a cluster file:", await writeAndClose(named));

// Steals the first port that the system picks, as soon as the node's probing socket has released it.
const { close } = Server.prototype;
const thief = createServer().unref();
Server.prototype.close = function (...args) {
  const port = this.address()?.port;
  const result = close.apply(this, args);
  if (port === undefined) return result;
  Server.prototype.close = close;
  thief.listen(port, "127.0.0.1");
  return result;
};
const late = await start("three");
console.log("after a port was taken:", thief.listening ? await writeAndClose(late) : "none was taken");
