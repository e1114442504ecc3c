import { freePortRange, freePorts, SherdProcess } from "@sherd/testkit";
import { Redis } from "ioredis";
import { onTestFinished } from "vitest";
import { eventually } from "./wait.ts";

export interface SingleNode {
  readonly launcher: SherdProcess;
  readonly redis: Redis;
  readonly httpPort: number;
}

/** What a release has replied to a read, as the files in `test/e2e/data` store it. */
export interface Answer {
  readonly database: number;
  readonly command: [string, ...string[]];
  readonly reply: unknown;
}

/** Runs `sherd start` with one node on free ports, at most until the test finishes. */
export async function startSingleNode(data: string, ...args: readonly string[]): Promise<SingleNode> {
  // The node of a new cluster takes the port after that of its proxy.
  const ports = [await freePortRange(2), ...(await freePorts(4))];
  const flags = ["--resp-port", "--cluster-port", "--grpc-port", "--peer-port", "--http-port"];
  const addresses = flags.flatMap((flag, at) => [flag, `${ports[at]}`]);
  const launcher = new SherdProcess(["start", "--data", data, ...addresses, ...args]);
  onTestFinished(async () => void (await launcher.signal("SIGTERM")));
  await eventually("the node to be ready", 60_000, () => {
    if (!launcher.running) throw new Error(launcher.output);
    return launcher.output.includes("Ready after") ? true : undefined;
  });
  const redis = new Redis({ host: "127.0.0.1", port: ports[0] as number, protocol: 2, retryStrategy: () => null });
  onTestFinished(() => redis.disconnect());
  return { launcher, redis, httpPort: ports[4] as number };
}
