import { readFileSync } from "node:fs";
import { join } from "node:path";
import { ROOT } from "./lab.ts";

/** Returns the shell blocks of docs/run/kubernetes.md, by the heading of their section. */
export function manualBlocks(): Map<string, string[]> {
  const sections = readFileSync(join(ROOT, "docs/run/kubernetes.md"), "utf8").split(/^## /m);
  return new Map(
    sections.map((section) => [
      section.slice(0, section.indexOf("\n")),
      Array.from(section.matchAll(/^```sh\n(.*?)^```$/gms), ([, block = ""]) => block),
    ]),
  );
}

/** Returns a block with the lab's image, which is already on every host. */
export function manual(heading: string, index = 0): string {
  const block = manualBlocks().get(heading)?.[index];
  if (block === undefined) throw new Error(`The section "${heading}" has no block ${index}.`);
  return block.replace(/^docker .*\n/m, "").replaceAll("registry.example/", "");
}
