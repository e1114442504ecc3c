import { dirname, join } from "node:path";
import { systemFileText } from "./system-file.ts";

/**
 * Returns the lowest memory limit of this process's control group and its ancestors, or infinity. libuv reads only the
 * group itself, and so misses the limit of a systemd slice. Tests replace `root`.
 */
export function inheritedMemoryLimit(root = "/"): number {
  const groups = systemFileText(join(root, "proc/self/cgroup"));
  const mount = join(root, "sys/fs/cgroup");
  const version1 = /^\d+:(?:\w+,)*memory(?:,\w+)*:(\/.*)$/m.exec(groups)?.[1];
  const version2 = /^0::(\/.*)$/m.exec(groups)?.[1];
  // In a container, the mount may begin at the group itself, which is then found as the last ancestor.
  const limits = [
    ...withAncestors(version1).map(
      (group) =>
        /^hierarchical_memory_limit (\d+)$/m.exec(systemFileText(join(mount, "memory", group, "memory.stat")))?.[1],
    ),
    ...withAncestors(version2).flatMap((group) =>
      ["memory.max", "memory.high"].map((file) => systemFileText(join(mount, group, file))),
    ),
  ];
  return Math.min(...limits.map(Number).filter((bytes) => bytes > 0));
}

const withAncestors = (group: string | undefined): string[] =>
  group === undefined ? [] : [group, ...withAncestors(group === "/" ? undefined : dirname(group))];
