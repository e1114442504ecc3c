// npm test: install, build, and run every test but the slow and long ones. Arguments go to vitest (a path, -t NAME, --project
// unit).
import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { prepare, root } from "./prepare.mjs";

console.log("Building what has changed ...");
prepare();
const vitest = join(root, "node_modules", "vitest", "vitest.mjs");
const asked = process.argv.slice(2);
const args = [vitest, "run", ...(asked.length > 0 ? asked : ["--project=unit", "--project=e2e*"])];
const result = spawnSync(process.execPath, args, { cwd: root, stdio: "inherit" });
if (result.error) throw result.error;
process.exit(result.status ?? 1);
