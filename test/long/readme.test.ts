/** The first commands of the README work as printed. */
import { spawn } from "node:child_process";
import { mkdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, onTestFinished, test } from "vitest";
import { run } from "../harness/external-programs.ts";
import { eventually } from "../harness/wait.ts";

const root = fileURLToPath(new URL("../..", import.meta.url));
const START_MS_MAX = 120_000;
const SCRIPT_MS_MAX = 600_000;

/** Returns the contents of the `sh` code blocks. */
const commandsIn = (text: string): string[] =>
  [...text.matchAll(/^```sh\n(.*?)^```$/gms)].map(([, block]) => `${block}`);

/** Returns the outputs that the script's `# prints` comments promise, in order. */
const promisedBy = (script: string): string[] =>
  [...script.matchAll(/# prints (.+)$/gm)].map(([, words]) => `${words}`);

test("the README's commands, as printed", { timeout: START_MS_MAX + SCRIPT_MS_MAX }, async ({ skip }) => {
  const [first, rest] = readFileSync(join(root, "README.md"), "utf8").split("## A write that survives a kill\n");
  const start = commandsIn(`${first}`)[0]?.split("\n")[0];
  const script = commandsIn(`${rest}`.split("\n## ")[0] ?? "").join("");
  const promised = promisedBy(script);
  expect(start).toMatch(/^npm start\b/);
  expect(promised.length).toBeGreaterThan(3);

  // The page names sherd's own ports and ./data, which may be in use here: the commands get a loopback and a disk of
  // their own.
  mkdirSync(join(root, "data"), { recursive: true });
  const alone = "ip link set lo up && mount -t tmpfs none data";
  const possible = await run("unshare", ["--net", "--mount", "sh", "-c", alone], { cwd: root });
  if (possible.code !== 0) skip(`not run: no namespaces can be made here: ${possible.output}`);
  if ((await run("redis-cli", ["--version"])).code !== 0) skip("not run: there is no redis-cli");

  const args = ["--net", "--mount", "sh", "-c", `${alone} && ${start}`];
  const launcher = spawn("unshare", args, { cwd: root, detached: true, stdio: ["ignore", "pipe", "pipe"] });
  let output = "";
  let running = true;
  const ended = new Promise<void>((resolve) => {
    launcher.on("close", () => {
      running = false;
      resolve();
    });
  });
  // Signals the process group, as Ctrl-C does, because npm, its shell and the launcher all hold the output open.
  const interrupt = async (): Promise<void> => {
    if (running) process.kill(-Number(launcher.pid), "SIGINT");
    await ended;
  };
  onTestFinished(interrupt);
  for (const stream of [launcher.stdout, launcher.stderr]) {
    stream.on("data", (chunk: Buffer) => void (output += chunk.toString()));
  }
  const ready = await eventually("the nodes to be ready, or an end", START_MS_MAX, () =>
    output.includes("Ready after") || !running ? running : undefined,
  );
  expect(ready, output).toBe(true);

  const inside = ["--net", "--mount", "--target", `${launcher.pid}`, `--wd=${root}`, "sh", "-e", "-c", script];
  const done = await run("nsenter", inside, { timeoutMs: SCRIPT_MS_MAX });
  expect(done, done.output).toMatchObject({ code: 0 });
  expect(done.output.split("\n").filter((line) => promised.includes(line))).toEqual(promised);
  await interrupt();
  expect(output).toContain("Stopped.");
});
