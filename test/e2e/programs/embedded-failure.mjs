// Restarts an embedded node whose APPEND throws: MODULE DIRECTORY.
import { argv } from "node:process";
import { RespConnection } from "@sherd/client";

const { startNode } = await import(argv[2]);
const options = { data: argv[3], shards: 2, respPort: 0, clusterPort: 0, grpcPort: 0, peerPort: 0, httpPort: 0 };

async function call(node, ...args) {
  await node.ready;
  const connection = await RespConnection.open({ host: node.host, port: node.respPort });
  return connection.call(args).finally(() => connection.destroy());
}

for (const isFirst of [true, false]) {
  const error = await new Promise((onFatal) => {
    // The node dies before it replies. The second attempt may fail before `startNode` has resolved.
    startNode({ ...options, onFatal }).then(
      (node) => isFirst && call(node, "APPEND", "a", "x").catch(() => {}),
      onFatal,
    );
  });
  console.log(error.code);
}
const node = await startNode(options);
await node.ready;
console.log((await node.status()).groups.find(({ failedCommand }) => failedCommand)?.failedCommand.command);
console.log(await call(node, "SET", "b", "1"));
await node.close();
