/**
 * npm run hostile [-- --seed N --scale 0.1 --only TEXT --memory-mib N --write]
 *
 * Runs the attacks against a cluster of real processes, and prints one line for each. `--write` updates the table in
 * docs/inside/hostile-input.md. The exit code is 1 if a check failed.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { cpus, totalmem } from "node:os";
import { parseArgs } from "node:util";
import { attacks, type HostileResult, MEMORY_MIB_DEFAULT, runHostile } from "./index.ts";

const REPORT = new URL("../../../../docs/inside/hostile-input.md", import.meta.url);
const BEGIN = "<!-- measured: npm run hostile -- --write -->";
const GIB = 1024 ** 3;

const { values } = parseArgs({
  options: {
    seed: { type: "string", default: "1" },
    scale: { type: "string", default: "1" },
    only: { type: "string", default: "" },
    "memory-mib": { type: "string", default: String(MEMORY_MIB_DEFAULT) },
    write: { type: "boolean", default: false },
  },
});
const chosen = attacks.filter(({ name }) => name.includes(values.only));
const seed = Number(values.seed);
const scale = Number(values.scale);
const memoryMib = Number(values["memory-mib"]);
if (chosen.length === 0 || !Number.isInteger(seed) || !Number.isInteger(memoryMib) || !(scale > 0)) {
  console.error(
    `--seed and --memory-mib must be integers, --scale a positive number, and --only part of one of these names: ${attacks.map(({ name }) => name).join("; ")}`,
  );
  process.exit(2);
}
const result = await runHostile({ seed, scale, attacks: chosen, memoryMib }, (line) => console.log(line));
for (const failure of result.failures) console.error(`BROKEN: ${failure}`);
console.log(
  `${result.rows.reduce((sum, { tried }) => sum + tried, 0)} attempts; ${result.acknowledged} writes of bystanders acknowledged, ` +
    `${result.failures.length === 0 ? "none lost, all replies correct, no node exited" : `${result.failures.length} failures`}`,
);
const refused = Object.entries(result.refused);
for (const [kind, count] of refused) console.error(`BROKEN: ${count} requests of bystanders were refused: ${kind}`);
if (values.write) writeFileSync(REPORT, `${readFileSync(REPORT, "utf8").split(BEGIN)[0]}${BEGIN}\n\n${table(result)}`);
process.exitCode = result.failures.length + refused.length === 0 ? 0 : 1;

function table({ baseline, rows, acknowledged }: HostileResult): string {
  const line = (cells: readonly (string | number)[]): string => `| ${cells.join(" | ")} |\n`;
  const body = [baseline, ...rows].map(({ name, what, tried, p50Ms, p99Ms, maxMs, peakMib, stealPercent }) =>
    line([`**${name}**: ${what}`, tried.toLocaleString("en"), p50Ms, p99Ms, maxMs, peakMib, stealPercent]),
  );
  return (
    `Seed ${seed}, scale ${scale}, ${memoryMib} MiB per node, Node ${process.versions.node}, ` +
    `${cpus().length} processors, ${Math.round(totalmem() / GIB)} GiB, attackers on the same machine. ` +
    `${acknowledged.toLocaleString("en")} writes of bystanders were acknowledged; none was lost after kill -9 of all nodes.\n\n` +
    line(["attack", "attempts", "bystanders' p50, ms", "p99", "max", "peak RSS, MiB", "CPU steal, %"]) +
    line(["---", "--:", "--:", "--:", "--:", "--:", "--:"]) +
    body.join("")
  );
}
