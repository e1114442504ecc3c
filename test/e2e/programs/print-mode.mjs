// Starts a node with the options in the first argument, and prints the mode of its RESP port.
import { startNode } from "sherd";

const node = await startNode(JSON.parse(process.argv[2]));
await node.ready;
console.log((await node.status()).respPortMode);
await node.close();
