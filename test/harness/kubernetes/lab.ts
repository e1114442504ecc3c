import { existsSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { run } from "../external-programs.ts";
import { historyHasRelease } from "../released.ts";

export const LAB: string = fileURLToPath(new URL("kube-lab.sh", import.meta.url));
export const ROOT: string = fileURLToPath(new URL("../../..", import.meta.url));
/** The first start downloads Kubernetes, and an image may take a whole build. */
export const LAB_MS_MAX = 900_000;
/** The manual grows a cluster to five pods, each on its own host. */
const HOSTS = "5";

/** Returns a reason to skip the tests if the lab cannot run here. */
export async function labMissing(): Promise<string | undefined> {
  if (process.getuid?.() !== 0 || !existsSync("/sys/fs/cgroup/cpuset")) return "it needs root and cgroup v1";
  if (!(await historyHasRelease())) return "it needs the git history";
  const probe = await run("unshare", ["--net", "sh", "-c", "ip link && nft list tables && micromamba --version"]);
  return probe.code === 0 ? undefined : `it needs iproute2, nftables and micromamba (${probe.output.trim()})`;
}

/** Returns a function that runs a command of kube-lab.sh, and returns its output or throws. */
export const labWith =
  (env: Readonly<Record<string, string>>) =>
  async (...args: readonly string[]): Promise<string> => {
    const { code, output } = await run(LAB, args, { env, timeoutMs: LAB_MS_MAX });
    if (code !== 0) throw new Error(`kube-lab.sh ${args.join(" ")}: ${output}`);
    return output;
  };

export const lab: (...args: readonly string[]) => Promise<string> = labWith({ HOSTS });
