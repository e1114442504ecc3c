// Installs the locked dependencies if they are missing or outdated, and then builds. It needs only Node and npm.
import { spawnSync } from "node:child_process";
import { existsSync, statSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";

export const root = join(dirname(fileURLToPath(import.meta.url)), "..");

function run(command, args) {
  // On Windows, only a shell finds npm.cmd.
  const result = spawnSync(command, args, { cwd: root, stdio: "inherit", shell: process.platform === "win32" });
  if (result.error) throw result.error;
  if (result.status !== 0) process.exit(result.status ?? 1);
}

function installedIsCurrent() {
  const marker = join(root, "node_modules", ".package-lock.json");
  if (!existsSync(marker)) return false;
  return statSync(marker).mtimeMs >= statSync(join(root, "package-lock.json")).mtimeMs;
}

export function prepare() {
  const [major, minor] = process.versions.node.split(".").map(Number);
  // The bundler needs a newer Node than the built package does.
  if (!(major > 22 || (major === 22 && minor >= 12) || (major === 20 && minor >= 19))) {
    console.error(
      `Building sherd needs Node 22.12 or newer, or Node 20 from 20.19 on. This is ${process.versions.node}.`,
    );
    process.exit(1);
  }
  if (!installedIsCurrent()) {
    console.log("Installing dependencies (once) ...");
    run("npm", ["ci", "--no-audit", "--no-fund", "--loglevel=error"]);
  }
  run(process.execPath, [join(root, "node_modules", "typescript", "bin", "tsc"), "-b"]);
  run(process.execPath, [join(root, "scripts", "bundle.mjs")]);
}
