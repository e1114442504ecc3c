// Starts a node with the options in the first argument, prints its URL, and closes it at the end of the input.
import { once } from "node:events";
import { startNode } from "sherd";

const node = await startNode(JSON.parse(process.argv[2]));
await node.ready;
console.log(node.url);
await once(process.stdin.resume(), "end");
await node.close();
