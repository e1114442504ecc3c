// Stands in for `systemctl start`, `systemctl restart` and `docker compose up` on a `FakeHost`. It runs the commands of the installed units and Compose files
// as plain processes, and appends each start to the file `starts`.
import { spawn } from "node:child_process";
import { appendFileSync, existsSync, openSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";

const [root, program, ...args] = process.argv.slice(2);
const service = args.at(-1).replace(/\.service$/, "");
const pidFile = join(root, "run", `${service}.pid`);
const textOf = (path) => (existsSync(path) ? readFileSync(path, "utf8") : "");

/** An orphan may stay a zombie, so its state is checked too. */
function pid() {
  const found = Number(textOf(pidFile));
  return /^\d+ \(.*\) [^Z]/.test(textOf(`/proc/${found}/stat`)) ? found : 0;
}

function ofUnit() {
  const unit = join(root, "etc/systemd/system", `${service}.service`);
  const text = textOf(unit) + textOf(`${unit}.d/init.conf`);
  const values = (key) => Array.from(text.matchAll(new RegExp(`^${key}=-?(.*)$`, "gm")), (match) => match[1]);
  return { files: values("EnvironmentFile"), command: values("ExecStart").at(-1) };
}

async function ofCompose(path) {
  const { parse } = await import("yaml");
  const { entrypoint, env_file: files = [] } = parse(textOf(path)).services[service];
  const command = entrypoint.map((word) => `'${word.replaceAll("$$", "$")}'`).join(" ");
  return { files: files.map((name) => join(dirname(path), name)), command };
}

async function start({ files, command }, restarts) {
  if (pid() !== 0 && !restarts) return;
  if (pid() !== 0) process.kill(pid());
  while (pid() !== 0) await sleep(20);
  const script = ["set -a", ...files.map((file) => `. '${file}'`), `exec ${command}`].join("\n");
  const log = openSync(join(root, "journal"), "a");
  const child = spawn("sh", ["-c", script], { stdio: ["ignore", log, log] });
  writeFileSync(pidFile, `${child.pid}`);
  appendFileSync(join(root, "starts"), `${service}\n`);
  child.unref();
}

const action = program === "systemctl" ? args[0] : args[3];
if (action === "up") await start(await ofCompose(args[2]), args.includes("--force-recreate"));
else if (!service.endsWith(".socket")) await start(ofUnit(), action === "restart");
