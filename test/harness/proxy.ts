import { once } from "node:events";
import { connect } from "node:net";
import { createInterface } from "node:readline";
import { ProxyProcess, type ProxyProcessOptions } from "@sherd/testkit";
import { onTestFinished } from "vitest";

type Cluster = Parameters<typeof ProxyProcess.spawn>[0];

/** Starts a proxy that is killed when the test finishes. If the test failed, its log is printed first. */
export async function spawnProxy(cluster: Cluster, options: ProxyProcessOptions = {}): Promise<ProxyProcess> {
  const proxy = await ProxyProcess.spawn(cluster, options);
  onTestFinished(async ({ task }) => {
    if (task.result?.state === "fail") console.error(`--- proxy\n${proxy.output}`);
    await proxy.signal("SIGKILL");
  });
  return proxy;
}

/** Like `spawnProxy`, but it waits until a node serves. The cluster needs `preset: "redis"`. */
export async function startTestProxy(cluster: Cluster, options: ProxyProcessOptions = {}): Promise<ProxyProcess> {
  const proxy = await spawnProxy(cluster, options);
  await proxy.ready;
  return proxy;
}

/** Sends commands on a new connection, and returns the last reply as it was sent. Each reply must be a single line. */
export async function askRaw(
  address: { readonly path: string } | { readonly host: string; readonly port: number },
  ...commands: readonly string[]
): Promise<string | undefined> {
  const socket = "path" in address ? connect(address.path) : connect(address.port, address.host);
  try {
    await once(socket, "connect");
    const replies = createInterface({ input: socket })[Symbol.asyncIterator]();
    let reply: string | undefined;
    for (const command of commands) {
      socket.write(`${command}\r\n`);
      reply = (await replies.next()).value as string | undefined;
    }
    return reply;
  } finally {
    socket.destroy();
  }
}

/** Sends a write that the cluster holds, and disconnects as a client with a timeout of 600 ms does. */
export async function timeOutOnce({ host, port }: ProxyProcess): Promise<void> {
  await askRaw({ host, port }, "CLIENT PAUSE 1500 WRITE");
  const socket = connect(port, host).setTimeout(600);
  socket.write("INCR late\r\n");
  await once(socket, "timeout");
  socket.destroy();
}
