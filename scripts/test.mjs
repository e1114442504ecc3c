// npm test: install, build, and run every test but the slow and long ones. Arguments go to vitest. Those that choose tests
// (a path, -t NAME, --project unit) may choose any tier, and show all output.
import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { prepare, root } from "./prepare.mjs";

console.log("Building what has changed ...");
prepare();
const vitest = join(root, "node_modules", "vitest", "vitest.mjs");
const asked = process.argv.slice(2);
const choosesTests = asked.some((arg) => !/^--(silent|maxWorkers)=/.test(arg));
const quiet = asked.some((arg) => arg.startsWith("--silent")) ? [] : ["--silent=passed-only"];
const args = [vitest, "run", ...(choosesTests ? [] : ["--project=unit", "--project=e2e*", ...quiet]), ...asked];
const result = spawnSync(process.execPath, args, { cwd: root, stdio: "inherit" });
if (result.error) throw result.error;
process.exit(result.status ?? 1);
