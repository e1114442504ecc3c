// A fake `sherd node` for tests of the launcher. It reads its behaviour from a JSON file in its data directory, so a
// test can change it between starts: {"node-1": "serve" | "refuse" | "copy" | "crash" | "hang" | "deaf" | "mute" | "warn"}.
import { appendFileSync, existsSync, mkdirSync, readFileSync, writeFileSync, writeSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";

const { values } = parseArgs({
  options: {
    cluster: { type: "string" },
    name: { type: "string" },
    data: { type: "string" },
    supervised: { type: "boolean" },
    patient: { type: "boolean" },
  },
});
const { name, data } = values;
const behaviours = join(data, "behaviours.json");
const behaviour = (existsSync(behaviours) && JSON.parse(readFileSync(behaviours, "utf8"))[name]) || "serve";
const note = (event) => appendFileSync(join(data, `${name}.events`), `${event} ${process.pid}\n`);

note(`start-${behaviour}`);
process.on("SIGINT", () => note("sigint"));
process.on("disconnect", () => {
  note("disconnect");
  process.exit(0);
});
process.on("message", (message) => {
  if (behaviour === "deaf") return;
  note(message.kind);
  process.exit(0);
});

if (behaviour === "refuse") {
  writeSync(2, `${name}: SHERD_LOG_DAMAGED: the fake log is damaged.\n`);
  process.exit(3);
} else if (behaviour === "copy") {
  mkdirSync(join(data, name), { recursive: true });
  writeFileSync(join(data, name, "outdated"), "SHERD_DATA_COPIED");
  process.exit(3);
} else if (behaviour === "crash") {
  process.exit(1);
} else {
  // Record this before sending the message, because the test may kill the process as soon as it is ready.
  note("ready");
  process.send({ kind: "ready", warnings: behaviour === "warn" ? ["a setting is passed over"] : [] });
  if (behaviour === "hang") {
    // Block the event loop, so that no heartbeat is sent and no message or signal is handled.
    for (;;) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1_000_000);
  }
  setInterval(() => process.send({ kind: "heartbeat" }), 20);
}
