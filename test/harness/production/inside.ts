/**
 * The first process of the lab's namespaces: `inside.ts DIRECTORY CGROUP NPM-PACKAGE`. It starts the switch, the hosts and S3,
 * and prints the variables for S3 as JSON. When its input ends, it exits, and the kernel ends all the lab's processes.
 */
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { connect, createServer } from "node:net";
import { dirname } from "node:path";
import { pipeline } from "node:stream";
import { fileURLToPath } from "node:url";
import { CreateBucketCommand } from "@aws-sdk/client-s3";
import { startSeaweedFs } from "../seaweedfs.ts";
import { ADDRESSES, S3 } from "./hosts.ts";

const [directory = "", cgroup = "", npm = ""] = process.argv.slice(2);
if (process.pid !== 1) throw new Error("This program changes mounts and links, so only `ProductionLab` may start it.");
const ended = once(process.stdin.resume(), "end");

const NETWORK = `
  mount -t tmpfs tmpfs /run
  ip link set lo up
  ip link add switch type bridge
  ip address add ${S3.host}/16 dev switch
  ip link set switch up
  # \`ip netns\` sets up its directory at its first use, which is not safe for hosts that boot at once.
  ip netns add first`;
execFileSync("sh", ["-ec", NETWORK]);

const script = fileURLToPath(new URL("boot-host.sh", import.meta.url));
for (const [name, address] of Object.entries(ADDRESSES)) {
  const args = [script, directory, cgroup, name, address, dirname(dirname(process.execPath)), npm];
  spawn("sh", args, { env: { PATH: "/usr/sbin:/usr/bin:/sbin:/bin" }, stdio: ["ignore", 2, 2] });
}

process.env["TMPDIR"] = "/run";
const { client, env, stop } = await startSeaweedFs();
await client.send(new CreateBucketCommand({ Bucket: "backups" }));
const loopbackPort = Number(new URL(`${env["AWS_ENDPOINT_URL"]}`).port);
// A connection that breaks is the client's to report.
const forwarder = createServer((socket) => pipeline(socket, connect(loopbackPort, "127.0.0.1"), socket, () => {}));
await once(forwarder.listen(S3), "listening");

const { AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, AWS_REGION } = env;
const AWS_ENDPOINT_URL = `http://${S3.host}:${S3.port}`;
console.log(JSON.stringify({ AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, AWS_REGION, AWS_ENDPOINT_URL }));
await ended;
await stop();
process.exit();
