/** The main module of the proxy's thread. `start.ts` is the other side. */
import { once } from "node:events";
import { type MessagePort, parentPort, workerData } from "node:worker_threads";
import { failureOf } from "../failure.ts";
import { RunningProxy } from "./compose.ts";
import { proxyConfigOf } from "./config.ts";
import { logFrom } from "./log.ts";
import type { FromProxyWorker, ProxyWorkerData } from "./messages.ts";

const port = parentPort;
if (port === null) throw new Error("worker.ts is the main module of a worker thread");
const send = (message: FromProxyWorker): void => port.postMessage(message);

/** In a worker, `process.exit` stops only the thread, which closes its sockets. */
function fatal(error: unknown): never {
  send({ kind: "failed", failure: failureOf(error) });
  return process.exit(1);
}
process.on("uncaughtException", fatal).on("unhandledRejection", fatal);

const { settings, sendsLog } = workerData as ProxyWorkerData;
const log = logFrom(settings.logLevel ?? "info", (line) => {
  if (sendsLog) send({ kind: "log", line });
});

async function serve(parent: MessagePort): Promise<never> {
  const warn = (text: string): void => log("warn", text);
  const config = await proxyConfigOf(settings, { label: (name) => name, warn, listenDefault: "127.0.0.1:0" });
  const proxy = await RunningProxy.start(config, log);
  send({ kind: "listening", addresses: proxy.addresses, http: proxy.httpAddress });
  proxy.ready.then(() => send({ kind: "ready" }), fatal);
  await once(parent, "message");
  await proxy.stop();
  return process.exit(0);
}

serve(port).catch(fatal);
