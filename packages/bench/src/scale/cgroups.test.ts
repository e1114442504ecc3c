import { basename, dirname } from "node:path";
import { expect, test } from "vitest";
import { type CgroupFiles, MainThreadLimits } from "./cgroups.ts";

const PARENT = `/cg/sherd-scale-${process.pid}`;
const V1 = "cgroup2 /unified cgroup2 rw 0 0\ncgroup /set cgroup rw,cpuset 0 0\ncgroup /cg cgroup rw,cpu,cpuacct 0 0\n";
const V2 = "cgroup2 /cg cgroup2 rw,nsdelegate 0 0\n";

function refuse(code: string): never {
  throw Object.assign(new Error(code), { code });
}

/** A directory tree with the rules of the section "Threads" in the kernel's admin-guide/cgroup-v2. */
class FakeTree implements CgroupFiles {
  readonly files = new Map([["/cg/cgroup.subtree_control", "cpuset cpu\n"]]);
  readonly created = new Set<string>();
  /** The cgroups of the processes and of their main threads. */
  readonly processes = new Map<string, string>();
  readonly threads = new Map<string, string>();

  constructor(mounts: string) {
    this.files.set("/proc/self/mounts", mounts);
  }

  read(path: string): string {
    return this.files.get(path) ?? "";
  }

  write(path: string, text: string): void {
    const [group, file] = [dirname(path), basename(path)];
    if (!this.created.has(group)) refuse("EACCES");
    const isOfV1 = /^(tasks|cpu\.shares|cpu\.cfs_)/.test(file);
    if (file !== "cgroup.procs" && isOfV1 !== (this.read("/proc/self/mounts") === V1)) refuse("ENOENT");
    if (file === "cpu.max" && this.read(`${dirname(group)}/cgroup.subtree_control`) !== "+cpu") refuse("ENOENT");
    const domain = this.read(`${group}/cgroup.type`) === "threaded" ? dirname(group) : group;
    if (file === "cgroup.threads" && this.processes.get(text) !== domain) refuse("EOPNOTSUPP");
    if (file === "cgroup.procs") this.processes.set(text, domain);
    if (["cgroup.procs", "cgroup.threads", "tasks"].includes(file)) this.threads.set(text, group);
    this.files.set(path, text);
  }

  mkdir(path: string): void {
    if (this.created.has(path)) refuse("EEXIST");
    this.created.add(path);
  }

  rmdir(path: string): void {
    if ([...this.created].some((group) => dirname(group) === path)) refuse("EBUSY");
    if (!this.created.delete(path)) refuse("ENOENT");
  }
}

test.each([
  ["v1", V1, "cpu.cfs_quota_us", "6000", "-1"],
  ["v2", V2, "cpu.max", "6000 50000", "max 50000"],
])("with %s, only main threads are limited, and no cgroup is left", (_, mounts, file, limited, lifted) => {
  const tree = new FakeTree(mounts);
  const limits = new MainThreadLimits(tree);
  const quotas = (): string[] => [...tree.threads.values()].map((group) => tree.read(`${group}/${file}`));
  for (let row = 0; row < 2; row += 1) {
    limits.impose([7, 8], 0.12);
    expect(Object.fromEntries(tree.processes)).toEqual({ 7: PARENT, 8: PARENT });
    expect(Object.fromEntries(tree.threads)).toEqual({ 7: `${PARENT}/7`, 8: `${PARENT}/8` });
    expect(quotas()).toEqual([limited, limited]);
    limits.lift();
    expect(quotas()).toEqual([lifted, lifted]);
  }
  limits.remove();
  expect([...tree.created]).toEqual([]);
});

test.each(["EACCES", "EROFS"])("%s is reported with its remedy", (code) => {
  const tree = new FakeTree(V2);
  tree.mkdir = () => refuse(code);
  expect(() => new MainThreadLimits(tree)).toThrow(`${PARENT} (${code}). Run this benchmark as root`);
});

test("a missing cpu controller is reported with its remedy", () => {
  const tree = new FakeTree(V2);
  tree.files.set("/cg/cgroup.subtree_control", "cpuset memory\n");
  expect(() => new MainThreadLimits(tree)).toThrow("write +cpu");
});
