import { existsSync, mkdirSync, readFileSync, writeFileSync, writeSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { lockDirectory } from "../../../platform/disk/lock.ts";

/**
 * A fake `sherd node` for tests of the host agent. It reads its behaviour from the file `behaviour` next to the data
 * directories, so a test can change it between starts: `serve`, `refuse`, `crash`, `removed`, or `deaf`, which becomes
 * ready but ignores requests to stop.
 */
const text = { type: "string" } as const;
const flag = { type: "boolean" } as const;
const ports = { "resp-port": text, "cluster-port": text, "grpc-port": text, "peer-port": text, "http-port": text };
const { values } = parseArgs({
  options: { cluster: text, join: text, host: text, ...ports, name: text, data: text, supervised: flag, patient: flag },
});
const data = values.data as string;
const directory = join(data, values.name as string);
const asked = join(data, "behaviour");
const behaviour = existsSync(asked) ? readFileSync(asked, "utf8") : "serve";

if (behaviour === "refuse") {
  writeSync(2, "the fake log is damaged\n");
  process.exit(3);
}
if (behaviour === "crash") process.exit(1);

mkdirSync(join(directory, "logs"), { recursive: true });
if (behaviour === "removed") {
  writeFileSync(join(directory, "removed"), "");
  process.exit(3);
}
writeFileSync(join(directory, "logs", "node.log"), "the fake log\n");
if (behaviour !== "deaf") process.on("SIGTERM", () => process.exit(0));
else process.on("SIGTERM", () => {});
await lockDirectory(directory);
writeFileSync(join(directory, "told.json"), JSON.stringify(values));
writeFileSync(join(directory, "bootstrapped"), "");
writeFileSync(join(directory, "run.json"), JSON.stringify({ pid: process.pid, readyAtMs: Date.now() }));
setInterval(() => {}, 1_000);
