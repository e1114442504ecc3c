import { spawn, spawnSync } from "node:child_process";
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { CreateBucketCommand, DeleteObjectCommand, PutObjectCommand, S3Client } from "@aws-sdk/client-s3";
import { freePorts } from "@sherd/testkit";
import { awsEnvironment } from "../../packages/server/src/transfer/objects/testing/environment.ts";
import { eventually } from "./wait.ts";

const START_MS = 120_000;
const LOG_CHARACTERS_MAX = 8_000;
const PORT_OPTIONS = ["s3", "master", "volume", "filer"].flatMap((part) => [`-${part}.port`, `-${part}.port.grpc`]);

export const hasSeaweedFs: boolean = spawnSync("weed", ["version"]).status === 0;

export interface SeaweedFs {
  /** The URL of an empty bucket. */
  readonly url: string;
  /** The variables for every process that uses the bucket. */
  readonly env: Record<string, string>;
  readonly client: S3Client;
  /** Makes the server hang until `resume`. */
  pause(): void;
  resume(): void;
  /** Ends the server and deletes its data. */
  stop(): Promise<void>;
}

/** Starts an S3 server on loopback ports, without telemetry. The caller must stop it. */
export async function startSeaweedFs(): Promise<SeaweedFs> {
  const ports = await freePorts(PORT_OPTIONS.length);
  const env = awsEnvironment(ports[0] as number);
  const { AWS_ACCESS_KEY_ID: accessKey = "", AWS_SECRET_ACCESS_KEY: secretKey = "" } = env;
  const directory = mkdtempSync(join(tmpdir(), "sherd-seaweedfs-"));
  const identity = { name: "test", credentials: [{ accessKey, secretKey }], actions: ["Admin"] };
  writeFileSync(join(directory, "s3.json"), JSON.stringify({ identities: [identity] }));
  const args = [
    ["-logtostderr", "server", `-dir=${directory}`, "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-master.telemetry=false"],
    ["-master.peers=none", "-master.volumeSizeLimitMB=1024", "-volume.max=32", "-volume.minFreeSpace=0"],
    ["-s3", "-s3.config=s3.json", "-s3.ip.bind=127.0.0.1", "-s3.port.iceberg=0"],
    PORT_OPTIONS.map((option, at) => `${option}=${ports[at]}`),
  ].flat();
  const server = spawn("weed", args, {
    cwd: directory,
    env: { PATH: process.env["PATH"], HOME: directory, AWS_EC2_METADATA_DISABLED: "true" },
    stdio: ["ignore", "ignore", "pipe"],
  });
  let log = "";
  server.stderr.on("data", (bytes: Buffer) => (log = (log + bytes.toString()).slice(-LOG_CHARACTERS_MAX)));
  const ended = new Promise((resolve) => server.once("close", resolve));
  const client = new S3Client({
    endpoint: `http://127.0.0.1:${ports[0]}`,
    region: "us-east-1",
    defaultsMode: "standard",
    credentials: { accessKeyId: accessKey, secretAccessKey: secretKey },
  });
  const stop = async (): Promise<void> => {
    client.destroy();
    server.kill("SIGKILL");
    await ended;
    rmSync(directory, { recursive: true, force: true });
    // The server also has a Unix socket for each port, at a fixed place.
    const socket = new RegExp(`^seaweedfs-.*-(${ports.join("|")})\\.sock$`);
    for (const name of readdirSync("/tmp")) if (socket.test(name)) rmSync(join("/tmp", name), { force: true });
  };
  try {
    const at = { Bucket: "bucket", Key: "ready" };
    await eventually("a bucket", START_MS, () => client.send(new CreateBucketCommand({ Bucket: at.Bucket })));
    await eventually("a volume", START_MS, () => client.send(new PutObjectCommand({ ...at, Body: "x" })));
    await client.send(new DeleteObjectCommand(at));
  } catch (cause) {
    await stop();
    throw new Error(`SeaweedFS did not start:\n${log}`, { cause });
  }
  const signal = (name: NodeJS.Signals) => (): void => void server.kill(name);
  return { url: "s3://bucket", env, client, pause: signal("SIGSTOP"), resume: signal("SIGCONT"), stop };
}
