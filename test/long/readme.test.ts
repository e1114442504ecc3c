/** The commands of the README and of the quick start work as printed. */
import { spawn } from "node:child_process";
import { mkdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, onTestFinished, test } from "vitest";
import { type Run, run } from "../harness/external-programs.ts";
import { eventually } from "../harness/wait.ts";

const root = fileURLToPath(new URL("../..", import.meta.url));
const START_MS_MAX = 120_000;
const SCRIPT_MS_MAX = 600_000;
const TIMEOUT = { timeout: START_MS_MAX + SCRIPT_MS_MAX };
/** A kill can find no reply in flight, and then does no harm even without the proxy. */
const KILLS_MAX = 10;

/** Returns the contents of a page's code blocks in one language. */
const blocksOf = (page: string, language: string): string[] =>
  [...readFileSync(join(root, page), "utf8").matchAll(/^```(\w*)\n(.*?)^```$/gms)]
    .filter(([, name]) => name === language)
    .map(([, , block]) => `${block}`);

interface Started {
  /** Runs a script as in a second terminal. */
  shell(script: string): Promise<Run>;
  /** Presses Ctrl-C, and checks that the nodes stop. */
  stop(): Promise<void>;
}

async function startAsPrinted(start: string | undefined, skip: (why: string) => void): Promise<Started> {
  expect(start).toMatch(/^npm start\b/);
  // The page names sherd's own ports and ./data, which may be in use here: the commands get a loopback and a disk of
  // their own.
  mkdirSync(join(root, "data"), { recursive: true });
  const alone = "ip link set lo up && mount -t tmpfs none data";
  const possible = await run("unshare", ["--net", "--mount", "sh", "-c", alone], { cwd: root });
  if (possible.code !== 0) skip(`not run: no namespaces can be made here: ${possible.output}`);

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

  // Without a path, `--wd` takes the launcher's directory. With one, relative paths would miss the mount on ./data.
  const inside = ["--net", "--mount", "--target", `${launcher.pid}`, "--wd", "sh", "-e", "-c"];
  return {
    shell: (script) => run("nsenter", [...inside, script], { timeoutMs: SCRIPT_MS_MAX }),
    stop: async () => {
      await interrupt();
      expect(output).toContain("Stopped.");
    },
  };
}

test("the README's queue loses and doubles no job, unless it bypasses the proxy", TIMEOUT, async ({ skip }) => {
  const [, command, printed] = /^\$ (.+?)\n(.+)$/s.exec(`${blocksOf("README.md", "console")[0]}`) ?? [];
  expect(printed).toMatch(/^kill -9 .+ jobs: 0 lost, 0 doubled$/ms);
  const { shell, stop } = await startAsPrinted(blocksOf("README.md", "sh")[0], skip);
  const anyNode = (text: string): string => text.replace(/node-\d/, "node-N");
  const { code, output } = await shell(`${command}`);
  expect({ code, output: anyNode(output) }).toEqual({ code: 0, output: anyNode(`${printed}`) });

  const direct = `node_modules/.bin/sherd wait --ready --url 127.0.0.1:6381 && ${command} 6380`;
  let bypassed = await shell(direct);
  for (let kills = 1; kills < KILLS_MAX && bypassed.code === 0; kills++) bypassed = await shell(direct);
  expect(bypassed).toEqual({ code: 1, output: expect.stringMatching(/ [1-9]\d* (lost|doubled)/) });
  await stop();
});

test("the quick start's commands print what it says", TIMEOUT, async ({ skip }) => {
  if ((await run("redis-cli", ["--version"])).code !== 0) skip("not run: there is no redis-cli");
  const [start, ...blocks] = blocksOf("docs/guide/quick-start.md", "sh");
  // Only the commands that promise an output keep theirs.
  const script = `exec 3>&1 >/dev/null\n${blocks.join("").replaceAll("# prints", ">&3 # prints")}`;
  const promised = [...script.matchAll(/# prints (.+)$/gm)].map(([, words]) => `${words}`);
  expect(promised.length).toBeGreaterThan(3);
  const { shell, stop } = await startAsPrinted(start, skip);
  const done = await shell(script);
  expect(done, done.output).toMatchObject({ code: 0 });
  expect(done.output.split("\n").filter((line) => promised.includes(line))).toEqual(promised);
  await stop();
});
